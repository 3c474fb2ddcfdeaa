/** The titles by which the progress display tells two kinds of work of one step apart. */
export const stepTitles = {
  compiledBinaries: 'binaries from Go modules',
  removedImages: 'images are removed',
}
