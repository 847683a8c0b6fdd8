/**
 * Injects ENOSPC, EIO, a failed sync or a torn write at the k-th storage operation, for k from 1 to 300. No
 * acknowledged record may be lost except by a power loss with `flush=interval`, no byte may be wrong, and the failure
 * must be a `StorageFault`.
 *
 * The tests run in the simulator, followed by a power loss, and on real files with LevelDB. CI samples k, and
 * `KTH_FAULTS=all` tries every value.
 */
import { existsSync, mkdtempSync, readdirSync, readlinkSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, test } from 'vitest'
import { clusterId, nodeId } from '../../src/base/id.ts'
import { storagePorts } from '../../src/app/server/storage-ports.ts'
import { type Clock } from '../../src/ports/clock.ts'
import { mapBounded } from '../../src/runtime/semaphore.ts'
import { sleep } from '../../src/runtime/sleep.ts'
import { LogDirectory } from '../../src/log/storage/log-directory.ts'
import { type StorageSettings } from '../../src/log/storage/storage-settings.ts'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { smallStorage, StorageFixture } from '../sim/scenarios/storage/storage-fixture.ts'
import { runWithFault } from './kth-fault/run-with-fault.ts'
import { faultKinds, FaultyPorts, type FaultKind } from './kth-fault/faulty-ports.ts'
import { sample } from '../sample.ts'

const kMax = 300
const isFull = process.env['KTH_FAULTS'] === 'all'
const settings: StorageSettings = { ...smallStorage, checkpointBytes: 2048, scrubIntervalMs: 0 }
const host = openSimHost()

interface Fault {
  readonly kind: FaultKind
  readonly k: number
}

/** The violations of one run, and whether the fault was triggered at all. */
interface Run {
  readonly violations: readonly string[]
  readonly hasFailed: boolean
}

async function inSimulation(fault: Fault): Promise<Run> {
  const fixture = new StorageFixture({ seed: `${fault.kind} ${fault.k}`, host, settings })
  let faulty: FaultyPorts | undefined
  let violations: readonly string[] = []
  await fixture.scheduler.run(async () => {
    await fixture.format()
    violations = await runWithFault({
      open: async (isFaulty) =>
        fixture.open(settings, (ports) => {
          if (!isFaulty) return ports
          faulty = new FaultyPorts(ports, fault)
          return faulty
        }),
      untilIdle: async () => fixture.sleep(100),
      losesPower: true,
      end: async () => {
        fixture.powerOff()
        return Promise.resolve()
      },
    })
  })
  return { violations, hasFailed: faulty?.hasFailed ?? false }
}

async function onRealFiles(fault: Fault): Promise<Run> {
  const root = mkdtempSync(path.join(tmpdir(), 'sluice-fault-'))
  const identity = {
    path: path.join(root, 'data'),
    clusterId: clusterId('C'.repeat(22)),
    nodeId: nodeId(1),
  }
  const ports = storagePorts()
  const faulty = new FaultyPorts(ports, fault)
  try {
    await LogDirectory.format({ ...ports, ...identity })
    const violations = await runWithFault({
      open: async (isFaulty) =>
        LogDirectory.open({
          ...identity,
          settings,
          ports: isFaulty ? { ...ports, files: faulty.files, stores: faulty.stores } : ports,
        }),
      untilIdle: async () => untilIdle(faulty, ports.clock),
      losesPower: false,
      end: async (directory) => {
        await directory?.close().catch(() => undefined)
      },
    })
    const leaked = openFilesIn(root).map((file) => `${file} is still open`)
    return { violations: [...violations, ...leaked], hasFailed: faulty.hasFailed }
  } finally {
    rmSync(root, { recursive: true, force: true })
  }
}

/** Resolves once no operation has started for two flush intervals, however slow the disk is. */
async function untilIdle(ports: FaultyPorts, clock: Clock): Promise<void> {
  for (let seen = -1; seen !== ports.operationCount;) {
    seen = ports.operationCount
    await sleep(clock, 2 * settings.flushIntervalMs)
  }
}

/** Lists this process's open files under a path. Returns nothing on systems without /proc. */
function openFilesIn(root: string): readonly string[] {
  const directory = '/proc/self/fd'
  if (!existsSync(directory)) return []
  return readdirSync(directory).flatMap((name) => {
    try {
      const file = readlinkSync(path.join(directory, name))
      return file.startsWith(root) ? [file] : []
    } catch {
      return [] // The descriptor has been closed.
    }
  })
}

test.each(faultKinds)(
  'storage survives a %s fault at the k-th operation, k = 1 … 300, in the simulator',
  async (kind) => {
    // The fault kinds use steps of 11, 12, 13 and 14, so that they hit different operations.
    const step = isFull ? 1 : 11 + faultKinds.indexOf(kind)
    for (let k = 1; k <= kMax; k += step) {
      const { violations, hasFailed } = await inSimulation({ kind, k })
      expect(violations, `${kind} ${k}`).toEqual([])
      expect(hasFailed, `${kind} ${k}`).toBe(true)
    }
  },
)

const onRealFilesMs = isFull ? 600_000 : 30_000
test.each(sample(faultKinds))(
  'storage survives a %s fault at the k-th operation on real files and LevelDB',
  async (kind) => {
    const kValues: number[] = []
    for (let k = 1; k <= kMax; k += isFull ? 1 : Math.max(1, Math.floor(k / 2))) kValues.push(k)
    // Runs are concurrent, because each spends most of its time waiting for the table to become idle.
    const runs = await mapBounded(6, kValues, async (k) => ({
      k,
      ...(await onRealFiles({ kind, k })),
    }))
    expect(runs.filter(({ violations }) => violations.length > 0)).toEqual([])
    const failedCount = runs.filter(({ hasFailed }) => hasFailed).length
    if (isFull) console.log(`${kind}: ${failedCount} faults in ${runs.length} runs, nothing lost`)
    expect(failedCount).toBeGreaterThan(runs.length / 2)
  },
  onRealFilesMs,
)
