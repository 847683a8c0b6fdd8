/** Tests the order in which nested janitors clean up after a killed run. */
import { spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { until } from '../until.ts'

test('after a kill, a later janitor finishes before the janitor that was started first', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-janitor-'))
  const [marker, result] = [join(directory, 'made'), join(directory, 'said')]
  const started = join(directory, 'started')
  const program = (name: string, begin: string, end: string): string => {
    const path = join(directory, name)
    const script = `trap '${end}; exit' TERM\n${begin}\nwhile :; do sleep 0.1; done\n`
    writeFileSync(path, `#!/bin/sh\n${script}`, { mode: 0o755 })
    return JSON.stringify({ type: 'program', path })
  }
  // The result is renamed into place, so that the test never reads an empty file.
  const report = `test -e ${marker}; echo $? > ${result}.new; mv ${result}.new ${result}`
  const engine = program('engine', `touch ${started}`, report)
  const nodes = program('nodes', `mkdir ${marker}`, `sleep 0.5; rmdir ${marker}`)
  const module = fileURLToPath(new URL('janitor.ts', import.meta.url))
  const run = `
    const { startJanitor } = await import(${JSON.stringify(module)})
    const first = startJanitor()
    await first.watch(${engine})
    await startJanitor(first).watch(${nodes})
    setInterval(() => {}, 1000)`
  const killed = spawn(process.execPath, ['--input-type=module', '--eval', run])
  await until('both programs run', 30_000, async () =>
    Promise.resolve((existsSync(marker) && existsSync(started)) || undefined),
  )
  killed.kill('SIGKILL')
  await until('the engine has stopped', 30_000, async () =>
    Promise.resolve(existsSync(result) || undefined),
  )
  expect(readFileSync(result, 'utf8')).toBe('1\n')
  rmSync(directory, { recursive: true })
})
