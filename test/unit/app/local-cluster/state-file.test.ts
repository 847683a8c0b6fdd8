/** Tests the lock on the state file of a local cluster. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import {
  readState,
  withStateLocked,
  writeState,
} from '../../../../src/app/local-cluster/state-file.ts'

test('concurrent updates of the state file do not overwrite each other', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'sluice-state-'))
  try {
    const ids = [1, 2, 3, 4]
    const ports = { grpc: 1, quorum: 2, http: 3 }
    const nodes = ids.map((id) => ({ id, roles: [], ports, dir }))
    await writeState(dir, { clusterId: 'x', nodes })
    const start = async (id: number): Promise<void> =>
      withStateLocked(dir, async () => {
        const state = await readState(dir)
        const process = { pid: id, birth: 'now' }
        const changed = state?.nodes.map((node) => (node.id === id ? { ...node, process } : node))
        await writeState(dir, { clusterId: 'x', nodes: changed ?? [] })
      })
    await Promise.all(ids.map(start))
    const pids = (await readState(dir))?.nodes.map((node) => node.process?.pid)
    expect(pids).toEqual(ids)
  } finally {
    rmSync(dir, { recursive: true })
  }
})
