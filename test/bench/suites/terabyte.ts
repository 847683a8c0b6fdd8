/** Measures the routine work on a log directory that has the index of 1 TB, in a process with a heap of 512 MiB. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { run } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { type Row, type Suite } from '../row.ts'

export const terabyte: Suite = async ({ isQuick }) => {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-bench-'))
  const remove = registerCleanup(async () => rm(directory, { recursive: true, force: true }))
  const program = new URL('../engine/large-index-process.ts', import.meta.url).pathname
  const rows: Row[] = []
  for (const step of ['build', 'measure']) {
    const args = ['--max-old-space-size=512', program, step, directory, isQuick ? '10' : '1000']
    const { stdout } = await run(process.execPath, args, {
      limitSeconds: 1800,
      what: `the ${step} step`,
    })
    rows.push(
      ...stdout
        .split('\n')
        .filter(Boolean)
        .map((line) => JSON.parse(line) as Row),
    )
  }
  await remove()
  return rows
}
