/** Tests the V8 flags and the thread pool size that a node sets at startup. */
import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'

const program = new URL('../../../../src/app/server/prepare-process.ts', import.meta.url).pathname

/** A later V8 may drop a flag. It then ignores the flag, and reports that only on stderr. */
test('V8 knows every flag that a node sets, and the thread pool has 16 threads', () => {
  const script = `import { prepareProcess, releaseStartMemory, tuneHeap } from ${JSON.stringify(program)}
    prepareProcess()
    tuneHeap()
    releaseStartMemory()
    console.log(process.env.UV_THREADPOOL_SIZE)`
  const env = { ...process.env, UV_THREADPOOL_SIZE: undefined }
  const args = ['--input-type=module', '--eval', script]
  const { stdout, stderr } = spawnSync(process.execPath, args, { env, encoding: 'utf8' })
  expect({ stdout, stderr }).toEqual({ stdout: '16\n', stderr: '' })
})
