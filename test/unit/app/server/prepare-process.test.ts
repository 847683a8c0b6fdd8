/** Tests the V8 flags and the thread pool size that a node sets at startup. */
import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'

const program = new URL('../../../../src/app/server/prepare-process.ts', import.meta.url).pathname

/** A later V8 may drop a flag. It then ignores the flag, and reports that only on stderr. */
test('V8 knows every flag that a node sets, and the thread pool has 16 threads', () => {
  const script = `import { prepareProcess, releaseStartMemory, tuneV8 } from ${JSON.stringify(program)}
    prepareProcess()
    tuneV8()
    releaseStartMemory()
    console.log(process.env.UV_THREADPOOL_SIZE)`
  const env = { ...process.env, UV_THREADPOOL_SIZE: undefined }
  const args = ['--input-type=module', '--eval', script]
  const { stdout, stderr } = spawnSync(process.execPath, args, { env, encoding: 'utf8' })
  expect({ stdout, stderr }).toEqual({ stdout: '16\n', stderr: '' })
})

/**
 * Runs `script` in a process whose memory reducer starts within a second. `onFullCollection` calls its argument after each
 * full collection.
 */
function runWithEagerReducer(script: string): { stdout: string; stderr: string } {
  const source = `import { releaseStartMemory, tuneV8 } from ${JSON.stringify(program)}
    import { constants, PerformanceObserver } from 'node:perf_hooks'
    const isFull = ({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR
    const onFullCollection = (callback) =>
      new PerformanceObserver((list) => list.getEntries().some(isFull) && callback()).observe({ entryTypes: ['gc'] })
    const exitWith = (result) => {
      console.log(result)
      process.exit()
    }
    setInterval(() => undefined, 100)
    // The memory reducer starts once the old generation has grown.
    globalThis.retained = Array.from({ length: 100_000 }, (_, index) => ({ index }))
    ${script}`
  // With the first flag, the reducer does not wait for a low allocation rate.
  const flags = [
    '--optimize-for-size',
    '--gc-memory-reducer-start-delay-ms=500',
    '--memory-reducer-delay-ms=500',
  ]
  const args = [...flags, '--allow-natives-syntax', '--input-type=module', '--eval', source]
  const { stdout, stderr } = spawnSync(process.execPath, args, {
    encoding: 'utf8',
    timeout: 25_000,
  })
  return { stdout: stdout.trim(), stderr }
}

/** Returns whether a function that reads a short-lived object is still optimized after an idle period. */
function staysOptimized(setup: string, idleMs: number): string {
  return runWithEagerReducer(`${setup}
    releaseStartMemory()
    const native = (name, target) => new Function('target', 'return %' + name + '(target)')(target)
    globalThis.Short = class { size = 1 }
    const sizeOf = (short) => short.size
    native('PrepareFunctionForOptimization', sizeOf)
    sizeOf(new Short())
    native('OptimizeFunctionOnNextCall', sizeOf)
    sizeOf(new Short())
    const report = () => exitWith(native('ActiveTierIsTurbofan', sizeOf))
    onFullCollection(report)
    setTimeout(report, ${idleMs})`).stdout
}

test('an idle node keeps its optimized code', { timeout: 60_000 }, () => {
  expect(staysOptimized('tuneV8()', 3000)).toBe('true')
  // If this fails, V8 no longer needs the flags that delay its memory reducer.
  expect(staysOptimized('', 20_000)).toBe('false')
})

test('a node survives setting its flags while the memory reducer is running', () => {
  const result = runWithEagerReducer(`onFullCollection(() => {
    tuneV8()
    setTimeout(exitWith, 1500, 'alive')
  })`)
  expect(result).toEqual({ stdout: 'alive', stderr: '' })
})
