/** Tests the watchdog that profiles and kills a process that fails to exit. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'

const module = new URL('exit-watchdog.ts', import.meta.url).href

/** Runs `work` in a process with a 200 ms watchdog, and returns the signal that terminated the process. */
async function exitSignalOf(directory: string, work: string): Promise<unknown> {
  const program = `import { startExitWatchdog } from '${module}'
    startExitWatchdog('${directory}', 200)
    ${work}`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
    stdio: 'ignore',
  })
  const [, signal] = (await once(child, 'exit')) as readonly unknown[]
  return signal
}

test('a process that fails to exit is killed, and its profile names the busy loop', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'leftovers-'))
  const forgotten = 'const forgotten = async () => { for (;;) await undefined }; forgotten()'
  expect(await exitSignalOf(directory, forgotten)).toBe('SIGKILL')
  expect(await readFile(join(directory, 'leftovers.cpuprofile'), 'utf8')).toContain('"forgotten"')
  await rm(directory, { recursive: true })
})

test('a process with no remaining work exits normally', async () => {
  expect(await exitSignalOf(tmpdir(), '')).toBe(null)
})
