// A preload for the nodes of functional tests, which stop before optimized code repays its compilation.
// NODE_OPTIONS does not accept these flags, and setting them before the modules load would invalidate the compile cache.
// So they follow a flag that `tuneV8` sets.
const v8 = require('node:v8')

const { setFlagsFromString } = v8
v8.setFlagsFromString = (flags) => {
  setFlagsFromString(flags)
  if (!flags.startsWith('--heap-growing-percent=')) return
  setFlagsFromString('--invocation-count-for-maglev=3000')
  setFlagsFromString('--invocation-count-for-turbofan=30000')
}
