// A preload for the nodes of functional tests, which stop before eagerly optimized code repays its compilation.
// NODE_OPTIONS does not accept these flags, and setting them before the modules load would invalidate the compile cache.
// So they follow the threshold that `tuneV8` sets.
const v8 = require('node:v8')

const { setFlagsFromString } = v8
v8.setFlagsFromString = (flags) => {
  setFlagsFromString(flags)
  if (!flags.startsWith('--invocation-count-for-turbofan=')) return
  setFlagsFromString('--invocation-count-for-maglev=3000')
  setFlagsFromString('--invocation-count-for-turbofan=30000')
}
