/** Faults of a node's host: a full disk and a jump of the wall clock. */
import { type Stage } from '../stage/stage.ts'
import { until } from '../until.ts'
import { type Fault } from './fault.ts'

/** A broker rejects records with timestamps more than an hour in the future. */
const jumpMsMax = 50 * 60_000
/** A smaller jump is indistinguishable from a node's response time. */
const toleranceMs = 20_000
const jumpSeenMsMax = 60_000

/** Fills a broker's disk. */
export const fullDisk: Fault = async (stage, { ids }) => {
  const releases = await Promise.all(ids.map(async (id) => stage.fillDisk(id)))
  return {
    isSilencing: false,
    heal: async () => {
      await Promise.all(releases.map(async (giveBack) => giveBack()))
      return `the disk of ${ids.join(', ')} was full`
    },
  }
}

/** Moves the wall clock forward or back by up to 50 minutes. No guarantee may depend on the wall clock. */
export const clockJump: Fault = async (stage, { ids, choice }) => {
  const aheadMs = Math.round((choice - 0.5) * 2 * jumpMsMax)
  await Promise.all(ids.map(async (id) => jump(stage, id, aheadMs)))
  return {
    isSilencing: false,
    heal: async () => {
      await Promise.all(ids.map(async (id) => stage.setClock(id, 0)))
      return `the clock of ${ids.join(', ')} was ${Math.round(aheadMs / 1000)} s ahead`
    },
  }
}

/** Resolves when the node reports the new time. It rereads its clock file once per second. */
async function jump(stage: Stage, id: number, aheadMs: number): Promise<void> {
  await stage.setClock(id, aheadMs)
  await until(`the clock of ${id} jumps by ${aheadMs} ms`, jumpSeenMsMax, async () => {
    const isAheadMs = (await stage.wallMs(id)) - Date.now()
    return Math.abs(isAheadMs - aheadMs) < toleranceMs ? true : undefined
  })
}
