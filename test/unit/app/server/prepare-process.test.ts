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

/** Returns V8's feedback for the computed keys of `process.nextTick`, after full collections between its calls. */
function tickFeedback(setup: string): readonly string[] {
  const script = `import { prepareProcess } from ${JSON.stringify(program)}
    ${setup}
    for (let round = 0; round < 4; round++) {
      for (let count = 0; count < 20; count++) process.nextTick(() => undefined)
      await new Promise((resolve) => setImmediate(resolve))
      for (let count = 0; count < 3; count++) gc()
    }
    new Function('%DebugPrint(process.nextTick)')()`
  const args = ['--expose-gc', '--allow-natives-syntax', '--input-type=module', '--eval', script]
  const { stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  const states = stdout.matchAll(/DefineKeyedOwnPropertyInLiteral (\w+)/g)
  return [...new Set(Array.from(states, ([, state]) => state))]
}

test('full collections do not put process.nextTick on a slow path', () => {
  expect(tickFeedback('prepareProcess()')).toEqual(['MONOMORPHIC'])
  // If this fails, Node.js no longer needs `retainTickObject`.
  expect(tickFeedback('')).toContain('MEGAMORPHIC')
})

/** Returns whether a function that reads a short-lived object is still optimized after V8's memory reducer has run. */
function staysOptimized(setup: string): string {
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
    new PerformanceObserver((list) => {
      if (!list.getEntries().some(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR)) return
      console.log(native('ActiveTierIsTurbofan', sizeOf))
      process.exit()
    }).observe({ entryTypes: ['gc'] })`
  // With the first flag, the reducer does not wait for a low allocation rate.
  const flags = ['--optimize-for-size', '--gc-memory-reducer-start-delay-ms=500']
  const args = [...flags, '--allow-natives-syntax', '--input-type=module', '--eval', script]
  return spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 25_000 }).stdout.trim()
}

test('the full collections of an idle node keep its optimized code', { timeout: 60_000 }, () => {
  expect(staysOptimized('tuneV8()')).toBe('true')
  // If this fails, V8 no longer needs `--no-memory-reducer-favors-memory`.
  expect(staysOptimized('')).toBe('false')
})
