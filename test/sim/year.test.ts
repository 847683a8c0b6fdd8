/** Runs a fixed seed of the `year` scenario, in a new process, because it takes snapshots of the entire heap. */
import { execFile } from 'node:child_process'
import { expect, test } from 'vitest'

test('after a year of churn, no table in memory and nothing in storage has grown', async () => {
  const args = ['scripts/sim.ts', '--scenario', 'year', '--seed', '1', '--lines', '0']
  const output = await new Promise<string>((resolve) => {
    execFile(process.execPath, args, { cwd: new URL('../../', import.meta.url) }, (_, out, err) => {
      resolve(out + err)
    })
  })
  expect(output).toMatch(/tenants 28, restarts 3, sizes compared \d{3,},.*: no violation/)
}, 900_000)
