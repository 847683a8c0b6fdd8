/**
 * A real object store for a run of chaos. It fails by itself from the beginning to the end, beside the strikes: one request in twenty, and
 * all of them for a few seconds now and then. Records leave the brokers within seconds, so the last reads of a run come from the store.
 */
import { seededRandom } from '../../../src/base/random.ts'
import { type Violation } from '../../../src/sim/checker/history.ts'
import { type S3Fault, s3Login, startS3Server } from '../../processes/s3-server.ts'

export interface ChaosStore extends AsyncDisposable {
  /** Opens the store at the address by which nodes reach this machine, and gives the settings of every node. */
  readonly openAt: (address: string) => Promise<Readonly<Record<string, string>>>
  /** The login, as variables of the environment. Processes inherit them; containers must be given them. */
  readonly login: Readonly<Record<string, string>>
  /** Of every topic that the run makes. */
  readonly topicConfig: Readonly<Record<string, string>>
  /** A line for the log. */
  readonly summary: () => string
  /** A run in which nothing was read from the store has shown nothing about it. */
  readonly violations: () => readonly Violation[]
}

const faults: readonly S3Fault[] = ['busy', 'reset', 'cut', 'hung']
const faultShare = 0.05
const outageEveryMs = 25_000
const outageMs = 4000

export async function openChaosStore(seed: string): Promise<ChaosStore> {
  const server = await startS3Server()
  const random = seededRandom(`store/${seed}`)
  const counts = { uploads: 0, ranges: 0, faults: 0 }
  const beganAtMs = performance.now()
  server.faults = ({ method, url = '', headers }) => {
    const isOut = (performance.now() - beganAtMs) % outageEveryMs > outageEveryMs - outageMs
    const fault =
      isOut || random.chance(faultShare) ? faults[random.below(faults.length)] : undefined
    if (fault !== undefined) counts.faults += 1
    else if (method === 'PUT' && url.includes('.records')) counts.uploads += 1
    // The first range of an object has records; its index is read for other reasons, too.
    else if (headers.range?.startsWith('bytes=0-') === true) counts.ranges += 1
    return fault
  }
  return {
    openAt: async (address) => ({
      'remote.log.storage.url': `s3://${server.bucket}`,
      'remote.log.storage.endpoint': await server.listenAt(address),
      'remote.log.manager.task.interval.ms': '1000',
      'remote.log.upload.interval.ms': '4000',
      'remote.log.request.timeout.ms': '3000',
    }),
    login: s3Login,
    topicConfig: {
      'remote.storage.enable': 'true',
      'local.retention.bytes': '0',
      'segment.ms': '4000',
    },
    summary: () =>
      `object store: ${counts.uploads} objects uploaded, ${counts.ranges} read, ${counts.faults} requests failed`,
    violations: () =>
      counts.ranges > 0 ? [] : [{ rule: 'run', message: 'nothing was read from the object store' }],
    [Symbol.asyncDispose]: async () => server[Symbol.asyncDispose](),
  }
}
