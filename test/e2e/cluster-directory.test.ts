/** The directory of a local cluster keeps working after it is moved, and a copy of it never affects the original. */
// @module-tag release
import { cpSync, existsSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { LocalCluster } from '../../src/app/local-cluster/local-cluster.ts'
import { server } from '../processes/bundled.ts'
import { type CommandResult, sluice } from '../processes/command.ts'

const tempDir = mkdtempSync(join(tmpdir(), 'sluice-folder-'))
const original = join(tempDir, 'original')
const copy = join(tempDir, 'copy')
let bootstrap = ''

async function clusterCommand(dir: string, ...args: readonly string[]): Promise<CommandResult> {
  return sluice(['cluster', ...args, '--dir', dir, '--json'])
}

async function topics(): Promise<string> {
  return (await sluice(['topic', 'list', '--bootstrap', bootstrap])).stdout
}

beforeAll(async () => {
  const up = await clusterCommand(original, 'up', '--nodes', '1', '--ports', 'auto')
  ;({ bootstrap } = JSON.parse(up.stdout) as { bootstrap: string })
  await sluice(['topic', 'create', 'kept', '--bootstrap', bootstrap])
}, 100_000)

afterAll(async () => {
  for (const dir of [original, copy]) await clusterCommand(dir, 'wipe', '--yes')
  rmSync(tempDir, { recursive: true, force: true })
})

test('concurrent commands that start nodes keep track of every node', async () => {
  const dir = join(tempDir, 'three')
  const cluster = new LocalCluster(dir, server)
  try {
    await cluster.up({ nodeCount: 3, isSplit: false, ports: 'auto', set: [] })
    await cluster.down()
    await Promise.all([1, 2, 3, 3].map(async (id) => new LocalCluster(dir, server).start(id)))
    const { nodes } = await cluster.status()
    expect(nodes.map(({ state }) => state)).toEqual(['running', 'running', 'running'])
  } finally {
    await cluster.wipe()
  }
  expect(existsSync(dir)).toBe(false)
}, 100_000)

test('settings for a new cluster cause a warning if the cluster exists', async () => {
  const { status, stderr } = await clusterCommand(original, 'up', '--set', 'num.partitions=2')
  expect(status).toBe(0)
  expect(JSON.parse(stderr)).toMatchObject({
    warning: {
      code: 'INPUT_IGNORED',
      message: expect.stringContaining('ignored: --set') as unknown,
    },
  })
})

test('a copied directory has separate records and processes', async () => {
  cpSync(original, copy, { recursive: true })
  expect(JSON.parse((await clusterCommand(copy, 'status')).stdout)).toMatchObject({
    nodes: [{ state: 'stopped', pid: null, dir: join(copy, 'node-1') }],
  })
  const rejected = await clusterCommand(copy, 'up')
  expect(rejected).toMatchObject({ status: 1, stdout: '' })
  expect(rejected.stderr).toMatch(/Port \d+ of node 1 is in use.*copy of this cluster/)
  expect((await clusterCommand(original, 'down')).status).toBe(0)
  expect((await clusterCommand(copy, 'up')).status).toBe(0)
  await sluice(['topic', 'delete', 'kept', '--bootstrap', bootstrap])
  expect(await topics()).toBe('')
  expect((await clusterCommand(copy, 'down')).status).toBe(0)
  expect((await clusterCommand(original, 'up')).status).toBe(0)
  expect(await topics()).toBe('kept\n')
  expect((await clusterCommand(copy, 'wipe', '--yes')).status).toBe(0)
  expect(existsSync(copy)).toBe(false)
  expect(await topics()).toBe('kept\n')
}, 100_000)

test('a directory that is moved, or reached through a symlink, is the same cluster', async () => {
  const link = join(tempDir, 'link')
  symlinkSync(original, link)
  expect(JSON.parse((await clusterCommand(link, 'status')).stdout)).toMatchObject({
    nodes: [{ state: 'running' }],
  })
  await clusterCommand(original, 'down')
  const moved = join(tempDir, 'moved')
  renameSync(original, moved)
  expect((await clusterCommand(moved, 'up')).status).toBe(0)
  expect(await topics()).toBe('kept\n')
  await clusterCommand(moved, 'down')
  renameSync(moved, original)
}, 100_000)

test('a directory name that a setting cannot represent is rejected before anything is created', async () => {
  const dir = join(tempDir, 'a,b')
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
