/** Tests when a killed process counts as gone. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { identify, signal, stateOf } from '../../../../src/app/local-cluster/process-identity.ts'
import { present } from '../../../../src/base/assert.ts'

/** The last thread to exit frees the memory before it closes the files, so a large heap widens the race. */
const program = `globalThis.kept = Buffer.alloc(64 << 20, 1); console.log('ready'); setTimeout(() => {}, 60_000)`

test.runIf(process.platform === 'linux')(
  'a killed process is gone only when all its threads have exited and released its locks',
  async () => {
    for (let round = 0; round < 8; round++) {
      const child = spawn(process.execPath, ['-e', program])
      await once(child.stdout, 'data')
      const identity = present(identify(present(child.pid, 'a PID')), 'the process')
      signal(identity, 'SIGKILL')
      // Poll without yielding, so that the process is not reaped meanwhile.
      const deadlineMs = performance.now() + 20_000
      let state = stateOf(identity)
      while (state !== 'gone' && performance.now() < deadlineMs) state = stateOf(identity)
      const threads = readdirSync(`/proc/${identity.pid}/task`)
      await once(child, 'close')
      expect({ state, threads }).toEqual({ state: 'gone', threads: [String(identity.pid)] })
    }
  },
  120_000,
)
