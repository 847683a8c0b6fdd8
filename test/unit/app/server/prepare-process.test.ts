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

/** Returns whether a function that reads a short-lived object is still optimized after an idle period. */
function staysOptimized(setup: string, idleMs: number): string {
  const script = `import { tuneV8 } from ${JSON.stringify(program)}
    import { constants, PerformanceObserver } from 'node:perf_hooks'
    ${setup}
    const native = (name, target) => new Function('target', 'return %' + name + '(target)')(target)
    globalThis.Short = class { size = 1 }
    const sizeOf = (short) => short.size
    native('PrepareFunctionForOptimization', sizeOf)
    sizeOf(new Short())
    native('OptimizeFunctionOnNextCall', sizeOf)
    sizeOf(new Short())
    // The memory reducer starts once the old generation has grown.
    globalThis.retained = Array.from({ length: 100_000 }, (_, index) => ({ index }))
    setInterval(() => undefined, 100)
    const report = () => {
      console.log(native('ActiveTierIsTurbofan', sizeOf))
      process.exit()
    }
    new PerformanceObserver((list) => {
      if (list.getEntries().some(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR)) report()
    }).observe({ entryTypes: ['gc'] })
    setTimeout(report, ${idleMs})`
  // With the first flag, the reducer does not wait for a low allocation rate.
  const flags = ['--optimize-for-size', '--gc-memory-reducer-start-delay-ms=500']
  const args = [...flags, '--allow-natives-syntax', '--input-type=module', '--eval', script]
  return spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 25_000 }).stdout.trim()
}

test('an idle node keeps its optimized code', { timeout: 60_000 }, () => {
  expect(staysOptimized('tuneV8()', 4000)).toBe('true')
  // If this fails, V8 no longer needs `--memory-reducer-gc-count=0`.
  expect(staysOptimized('', 20_000)).toBe('false')
})
