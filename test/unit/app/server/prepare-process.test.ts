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
