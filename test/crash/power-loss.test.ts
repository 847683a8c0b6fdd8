/**
 * Tests the power-loss simulation itself: the shim must record every call that changes files, and `losePower` must keep
 * synced changes and discard unsynced ones.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { textOf, utf8 } from '../../src/base/bytes.ts'
import { seededRandom } from '../../src/base/random.ts'
import { levelStores } from '../../src/host/leveldb/level-stores.ts'
import { compile, compiler } from './power-loss/compile.ts'
import { keepPower, losePower, type PowerLoss } from './power-loss/lose-power.ts'

const old = 'a'.repeat(8192)
const calls = {
  bytes: [
    'write',
    'append',
    'pwrite',
    'writev',
    'pwritev',
    'pwritev2',
    'ftruncate',
    'truncate',
  ].concat(['longer', 'fallocate', 'posix_fallocate', 'empty', 'stdio']),
  durable: ['dsync', 'pwritev2-dsync'],
  creations: ['open', 'openat', 'creat', 'stdio-new'],
  removals: ['unlink', 'unlinkat', 'remove'],
  renames: ['rename', 'renameat'],
}

describe.skipIf(compiler === undefined)('the power-loss shim (needs a C compiler)', () => {
  let base = ''
  let shim = ''
  let probe = ''

  beforeAll(() => {
    base = mkdtempSync(path.join(tmpdir(), 'sluice-shim-'))
    shim = compile('shim.c', base)
    probe = compile('probe.c', base)
  })

  afterAll(() => {
    rmSync(base, { recursive: true, force: true })
  })

  /** Runs one call under the shim, simulates a power loss, and returns the watched directory. */
  function afterPowerLoss(
    call: string,
    survival: Pick<PowerLoss, 'bytes' | 'names'>,
    setUp: (root: string) => void,
  ): string {
    const at = mkdtempSync(path.join(base, 'case-'))
    const root = path.join(at, 'root')
    const undoDirectory = path.join(at, 'notes')
    mkdirSync(root)
    mkdirSync(path.join(undoDirectory, 'kept'), { recursive: true })
    setUp(root)
    keepPower({ root, notes: undoDirectory })
    const command: readonly string[] = call.startsWith('node ')
      ? [process.execPath, path.join(import.meta.dirname, 'power-loss/probe-node.ts'), root]
      : [probe, call, path.join(root, 'file'), path.join(root, 'other')]
    execFileSync(command[0] ?? '', command.slice(1), {
      env: {
        LD_PRELOAD: shim,
        SLUICE_POWER_ROOT: root,
        SLUICE_POWER_NOTES: undoDirectory,
        UV_USE_IO_URING: '0',
      },
    })
    losePower({
      root,
      notes: undoDirectory,
      journaled: ['table'],
      random: seededRandom('probe'),
      ...survival,
    })
    return root
  }

  const withFile = (root: string): void => {
    writeFileSync(path.join(root, 'file'), old)
  }
  const withBoth = (root: string): void => {
    withFile(root)
    writeFileSync(path.join(root, 'other'), 'other')
  }
  const read = (root: string, name = 'file'): string | undefined => {
    const at = path.join(root, name)
    return existsSync(at) ? readFileSync(at, 'utf8') : undefined
  }
  const none = { bytes: 'none', names: 'none' } as const
  const all = { bytes: 'all', names: 'all' } as const

  test.each(calls.bytes)('%s is lost without a sync and survives with one', (call) => {
    expect(read(afterPowerLoss(call, none, withFile))).toBe(old)
    const complete = read(afterPowerLoss(call, all, withFile))
    expect(complete).not.toBe(old)
    expect(read(afterPowerLoss(`${call}+sync`, none, withFile))).toBe(complete)
  })

  test.each(calls.durable)('%s survives without a sync', (call) => {
    expect(read(afterPowerLoss(call, none, withFile))).toBe(
      `${'a'.repeat(3000)}${'b'.repeat(6000)}`,
    )
  })

  test.each(calls.creations)('%s: a new file is lost unless its directory is synced', (call) => {
    const noop = (): void => undefined
    expect(read(afterPowerLoss(call, none, noop))).toBeUndefined()
    expect(read(afterPowerLoss(`${call}+sync`, none, noop))).toBeDefined()
  })

  test.each(calls.removals)(
    '%s: a removed file reappears unless its directory is synced',
    (call) => {
      expect(read(afterPowerLoss(call, none, withFile))).toBe(old)
      expect(read(afterPowerLoss(`${call}+sync`, none, withFile))).toBeUndefined()
    },
  )

  test.each(calls.renames)('%s: a rename is undone unless its directory is synced', (call) => {
    const lost = afterPowerLoss(call, none, withBoth)
    expect([read(lost), read(lost, 'other')]).toEqual([old, 'other'])
    const kept = afterPowerLoss(`${call}+sync`, none, withBoth)
    expect([read(kept), read(kept, 'other')]).toEqual([undefined, old])
  })

  test('a torn write leaves each sector entirely old or entirely new', () => {
    const torn = read(afterPowerLoss('pwrite', { bytes: 'sectors', names: 'all' }, withFile)) ?? ''
    const sectors = Array.from({ length: 16 }, (_, index) =>
      torn.slice(index * 512, index * 512 + 512),
    )
    // The write covers bytes 3000 to 9000, so the sectors from index 6 on are entirely inside it.
    expect(new Set(sectors.slice(6).map((sector) => new Set(sector).size))).toEqual(new Set([1]))
    expect(torn).toContain('a')
    expect(torn).toContain('b')
  })

  test.each(['unlink', 'rename', 'ftruncate'])(
    '%s that a kill prevented does not happen at a later power loss',
    (call) => {
      const root = afterPowerLoss('append', all, (directory) => {
        withFile(directory)
        const env = {
          LD_PRELOAD: shim,
          SLUICE_POWER_ROOT: directory,
          SLUICE_POWER_NOTES: path.join(directory, '../notes'),
          SLUICE_POWER_CUT: '1',
        }
        const files = ['file', 'other'].map((name) => path.join(directory, name))
        expect(spawnSync(probe, [call, ...files], { env }).signal).toBe('SIGKILL')
      })
      expect(read(root)).toBe(old + 'b'.repeat(6000))
    },
  )

  test('an undo record that a kill left incomplete does not hide the next process', () => {
    const root = afterPowerLoss('pwrite', none, (directory) => {
      withFile(directory)
      const incomplete = Buffer.alloc(4096)
      incomplete.writeUInt32LE(65_536)
      writeFileSync(path.join(directory, '../notes/undo'), incomplete)
    })
    expect(read(root)).toBe(old)
  })

  test('the shim intercepts every call that Node and LevelDB make', async () => {
    const directory = afterPowerLoss('node ', none, (root) => {
      for (const name of ['table', 'files']) mkdirSync(path.join(root, name))
      writeFileSync(path.join(root, 'files', 'there'), old)
      writeFileSync(path.join(root, 'files', 'doomed'), old)
      writeFileSync(path.join(root, 'files', 'old-name'), old)
    })
    const names = ['there', 'doomed', 'old-name', 'new-name', 'created']
    const left = names.map((name) => read(directory, `files/${name}`))
    expect(left).toEqual([old, old, old, undefined, undefined])
    const synced = readFileSync(path.join(directory, 'files/durable'), 'utf8')
    expect(synced).toBe('ccc')
    expect(read(directory, 'files/flushed')).toBe('ddd')
    const store = await levelStores().open(path.join(directory, 'table'), { create: false })
    const kept = await store.get(utf8('synced'))
    expect(kept !== undefined && textOf(kept)).toBe('synced')
    expect(await store.get(utf8('not synced'))).toBeUndefined()
    await store.close()
  })
})
