// A separate configuration, so that other test runs do not include these files.
export default { test: { include: ['*.spec.ts'] } }
