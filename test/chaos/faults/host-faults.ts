/** Faults of a node's host: a full, hung or slow disk, and a jump of the wall clock. */
import { type ChaosCluster } from '../cluster/chaos-cluster.ts'
import { clockOf } from '../cluster/disks-and-clocks.ts'
import { until } from '../until.ts'
import { type Fault, assertEffect } from './fault.ts'
import { type DiskFault } from '../../processes/faulty-disk.ts'

/** A broker rejects records with timestamps more than an hour in the future. */
const jumpMsMax = 50 * 60_000
/** A smaller jump is indistinguishable from a node's response time. */
const toleranceMs = 20_000
const jumpSeenMsMax = 60_000

/** Fills a broker's disk. */
export const fullDisk: Fault = async (cluster, { ids }) => {
  const releases = await Promise.all(ids.map(async (id) => cluster.fillDisk(id)))
  return {
    forcesFailover: true,
    heal: async () => {
      await Promise.all(releases.map(async (release) => release()))
      return `the disk of ${ids.join(', ')} was full`
    },
  }
}

/** Blocks every write and sync of a broker. */
export const hungDisk = degradedDisk(() => ({ type: 'hung' }))

/** Makes each sync of a broker take 0.8 to 3 s. */
export const slowDisk = degradedDisk((choice) => ({
  type: 'slow',
  syncMs: Math.round(800 + 2200 * choice),
}))

function degradedDisk(faultOf: (choice: number) => DiskFault): Fault {
  return async (cluster, { ids: [id = 0], choice }) => {
    const repair = await cluster.degradeDisk(id, faultOf(choice))
    return {
      forcesFailover: true,
      heal: async () => {
        const hitCount = await repair()
        assertEffect(hitCount > 0, `a write or sync of ${id} was delayed`)
        return `${hitCount} calls of ${id} were delayed`
      },
    }
  }
}

/** Moves the wall clock forward or back by up to 50 minutes. No guarantee may depend on the wall clock. */
export const clockJump: Fault = async (cluster, { ids, choice }) => {
  const aheadMs = Math.round((choice - 0.5) * 2 * jumpMsMax)
  await Promise.all(ids.map(async (id) => jump(cluster, id, aheadMs)))
  return {
    forcesFailover: false,
    heal: async () => {
      await Promise.all(ids.map(async (id) => cluster.setClock(id, 0)))
      return `the clock of ${ids.join(', ')} was ${Math.round(aheadMs / 1000)} s ahead`
    },
  }
}

/** Resolves when the node reports the new time. It rereads its clock file once per second. */
async function jump(cluster: ChaosCluster, id: number, aheadMs: number): Promise<void> {
  await cluster.setClock(id, aheadMs)
  await until(`the clock of ${id} jumps by ${aheadMs} ms`, jumpSeenMsMax, async () => {
    const actualAheadMs = (await clockOf(cluster.httpAddress(id))) - Date.now()
    return Math.abs(actualAheadMs - aheadMs) < toleranceMs ? true : undefined
  })
}
