/**
 * Maps a bundle's digest to the digest of an earlier bundle that has the same binaries and differs
 * only in image tags. Those binaries are neither rebuilt nor reinstalled.
 */
export const sameBinariesAs: Readonly<Record<string, string>> = {
  // v1.36.3 and v1.37.3, each without and with MetalLB.
  af11bba438f94bd93225fc6d: 'f2ff149d6b05d42e866cc852',
  '8b6b4ace60de7295c5c1e715': '2196c8a6081bbab90a970896',
  '75e8935af80507b1ed281481': 'e01c81c1cb3de333f0d9608b',
  aa841a341ac3ce8852ebb2ea: 'd54377df3996c11fa05c82c8',
}
