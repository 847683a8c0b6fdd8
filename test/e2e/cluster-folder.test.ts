/** The directory of a local cluster keeps working after it is moved, and a copy of it never affects the original. */
import { cpSync, existsSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { LocalCluster } from '../../src/app/local-cluster/local-cluster.ts'
import { type Ended, sluice } from '../processes/command.ts'

const scratch = mkdtempSync(join(tmpdir(), 'sluice-folder-'))
const original = join(scratch, 'original')
const copy = join(scratch, 'copy')
let bootstrap = ''

async function at(dir: string, ...args: readonly string[]): Promise<Ended> {
  return sluice(['cluster', ...args, '--dir', dir, '--json'])
}

async function topics(): Promise<string> {
  return (await sluice(['topic', 'list', '--bootstrap', bootstrap])).stdout
}

beforeAll(async () => {
  const up = await at(original, 'up', '--nodes', '1', '--ports', 'auto')
  ;({ bootstrap } = JSON.parse(up.stdout) as { bootstrap: string })
  await sluice(['topic', 'create', 'kept', '--bootstrap', bootstrap])
}, 100_000)

afterAll(async () => {
  for (const dir of [original, copy]) await at(dir, 'wipe', '--yes')
  rmSync(scratch, { recursive: true, force: true })
})

test('concurrent commands that start nodes keep track of every node', async () => {
  const dir = join(scratch, 'three')
  const cluster = new LocalCluster(dir)
  try {
    await cluster.up({ nodeCount: 3, isSplit: false, ports: 'auto', set: [] })
    await cluster.down()
    await Promise.all([1, 2, 3, 3].map(async (id) => new LocalCluster(dir).start(id)))
    const { nodes } = await cluster.status()
    expect(nodes.map(({ state }) => state)).toEqual(['running', 'running', 'running'])
  } finally {
    await cluster.wipe()
  }
  expect(existsSync(dir)).toBe(false)
}, 100_000)

test('a copied directory has separate records and processes', async () => {
  cpSync(original, copy, { recursive: true })
  expect(JSON.parse((await at(copy, 'status')).stdout)).toMatchObject({
    nodes: [{ state: 'stopped', pid: null, dir: join(copy, 'node-1') }],
  })
  const rejected = await at(copy, 'up')
  expect(rejected).toMatchObject({ status: 1, stdout: '' })
  expect(rejected.stderr).toMatch(/Port \d+ of node 1 is in use.*copy of this cluster/)
  expect((await at(original, 'down')).status).toBe(0)
  expect((await at(copy, 'up')).status).toBe(0)
  await sluice(['topic', 'delete', 'kept', '--bootstrap', bootstrap])
  expect(await topics()).toBe('')
  expect((await at(copy, 'down')).status).toBe(0)
  expect((await at(original, 'up')).status).toBe(0)
  expect(await topics()).toBe('kept\n')
  expect((await at(copy, 'wipe', '--yes')).status).toBe(0)
  expect(existsSync(copy)).toBe(false)
  expect(await topics()).toBe('kept\n')
}, 100_000)

test('a directory that is moved, or reached through a symlink, is the same cluster', async () => {
  const link = join(scratch, 'link')
  symlinkSync(original, link)
  expect(JSON.parse((await at(link, 'status')).stdout)).toMatchObject({
    nodes: [{ state: 'running' }],
  })
  await at(original, 'down')
  const moved = join(scratch, 'moved')
  renameSync(original, moved)
  expect((await at(moved, 'up')).status).toBe(0)
  expect(await topics()).toBe('kept\n')
  await at(moved, 'down')
  renameSync(moved, original)
}, 100_000)

test('a directory name that a setting cannot represent is rejected before anything is created', async () => {
  const dir = join(scratch, 'a,b')
  for (const args of [
    ['cluster', 'up'],
    ['dev', '--brokers', '1'],
  ]) {
    const rejected = await sluice([...args, '--dir', dir])
    expect(rejected).toMatchObject({ status: 2, stdout: '' })
    expect(rejected.stderr).toMatch(/a,b" has a comma/)
  }
  expect(existsSync(dir)).toBe(false)
})
