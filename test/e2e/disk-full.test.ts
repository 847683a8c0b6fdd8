/**
 * On a full disk, a node reports the problem, keeps serving reads, and accepts writes again once space is freed. The
 * disk is a small tmpfs, which only root can mount. Without root, these tests are reported as skipped.
 */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { afterAll, expect, test } from 'vitest'
import { LocalCluster } from '../../src/app/local-cluster/local-cluster.ts'
import { server } from '../processes/bundled.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

const disk = mkdtempSync(join(tmpdir(), 'sluice-disk-'))
const isMounted = spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=256m', 'tmpfs', disk]).status === 0
const dir = join(disk, 'cluster')
const ballast = join(disk, 'ballast')

afterAll(async () => {
  await new LocalCluster(dir).wipe().catch(() => undefined)
  if (isMounted) spawnSync('umount', ['-l', disk])
  rmSync(disk, { recursive: true, force: true })
})

test.runIf(isMounted)(
  'a node with a full disk rejects writes, serves reads, and recovers when space is freed',
  async () => {
    const shape = { nodeCount: 1, isSplit: false, ports: 'auto', set: [] } as const
    const { bootstrap } = await new LocalCluster(dir, server).up(shape)
    const cli = async (args: readonly string[], input = ''): Promise<CommandResult> =>
      sluice([...args, '--bootstrap', bootstrap], { input })
    await cli(['topic', 'create', 'kept', '--partitions', '1'])
    expect((await cli(['produce', 'kept'], 'before\n')).status).toBe(0)

    spawnSync('dd', ['if=/dev/zero', `of=${ballast}`, 'bs=1M'])
    const line = `${'x'.repeat(1000)}\n`
    const big = line.repeat(40_000)
    const rejected = await cli(['produce', 'kept', '--timeout', '8s', '--acks', 'all'], big)
    expect(rejected.status).toBeGreaterThan(0)
    expect(rejected.stderr).toMatch(/full|space/i)
    const acked = Number(/^(\d+) acknowledged/m.exec(rejected.stderr)?.[1])

    const status = await sluice(['cluster', 'status', '--dir', dir])
    expect(status.stderr).toMatch(/^Node 1 rejects writes: the disk of .*log\.dir\.reserve\.bytes/)

    const read = await cli(['consume', 'kept'])
    expect(read.status).toBe(0)
    expect(read.stdout.startsWith('before\n')).toBe(true)
    expect(read.stdout.split('\n').length - 1).toBeGreaterThanOrEqual(acked + 1)
    const log = await sluice(['cluster', 'logs', '1', '--dir', dir])
    expect(log.stdout).toMatch(/full|space/i)

    rmSync(ballast)
    const limitAtMs = performance.now() + 30_000
    let after = await cli(['produce', 'kept', '--timeout', '2s'], 'after\n')
    while (after.status !== 0 && performance.now() < limitAtMs) {
      await pause(200)
      after = await cli(['produce', 'kept', '--timeout', '2s'], 'after\n')
    }
    expect(after.status).toBe(0)
    expect((await cli(['consume', 'kept'])).stdout).toMatch(/^before\n[\s\S]*after\n$/)
  },
  120_000,
)

interface Described {
  readonly directories: readonly { readonly path: string; readonly state: string }[]
}

test.runIf(isMounted)(
  'a log directory that is full at startup comes online automatically when space is freed',
  { tags: 'release', timeout: 120_000 },
  async () => {
    const elsewhere = mkdtempSync(join(tmpdir(), 'sluice-elsewhere-'))
    const paths = [join(elsewhere, 'data'), join(disk, 'late')]
    const set = [`log.dirs=${paths.join(',')}`, 'log.dir.reserve.bytes=1048576']
    const running = await startTemporaryCluster({ nodeCount: 1, set })
    try {
      const cli = async (args: readonly string[], input = ''): Promise<CommandResult> =>
        sluice([...args, '--bootstrap', running.bootstrap], { input })
      const states = async (): Promise<readonly string[]> => {
        const { stdout } = await cli(['logdirs', '--json'])
        const [broker] = JSON.parse(stdout) as readonly Described[]
        return paths.map(
          (path) => broker?.directories.find((each) => each.path === path)?.state ?? 'none',
        )
      }
      for (const topic of ['one', 'two']) {
        await cli(['topic', 'create', topic, '--partitions', '1'])
        expect((await cli(['produce', topic], `in ${topic}\n`)).status).toBe(0)
      }
      await running.cluster.stop(1)
      spawnSync('dd', ['if=/dev/zero', `of=${ballast}`, 'bs=1M'])
      await running.cluster.start(1)
      expect(await states()).toEqual(['online', 'full'])

      rmSync(ballast)
      const limitAtMs = performance.now() + 30_000
      while ((await states()).includes('full') && performance.now() < limitAtMs) await pause(200)
      expect(await states()).toEqual(['online', 'online'])
      for (const topic of ['one', 'two']) {
        expect((await cli(['produce', topic], 'after\n')).status).toBe(0)
        expect((await cli(['consume', topic])).stdout).toBe(`in ${topic}\nafter\n`)
      }
    } finally {
      await running[Symbol.asyncDispose]()
      rmSync(elsewhere, { recursive: true, force: true })
    }
  },
)
