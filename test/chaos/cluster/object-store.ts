/**
 * A real object store for a chaos run. It fails throughout the run, independently of the plan: one request in twenty,
 * and all requests during periodic outages of a few seconds. Brokers delete local records within seconds, so the final
 * reads of a run come from the store.
 */
import { seededRandom } from '../../../src/base/random.ts'
import { type Violation } from '../../../src/testkit/sim/history.ts'
import { type S3Fault, s3Credentials, startS3Server } from '../../processes/s3-server.ts'

export interface ChaosStore extends AsyncDisposable {
  /** Listens on the address at which nodes reach this host, and returns the nodes' tiered storage settings. */
  readonly openAt: (address: string) => Promise<Readonly<Record<string, string>>>
  /** The credentials, as environment variables. Processes inherit them, but containers need them passed explicitly. */
  readonly credentials: Readonly<Record<string, string>>
  /** The configuration of every topic that the run creates. */
  readonly topicConfig: Readonly<Record<string, string>>
  /** Summarizes the store's activity in one line. */
  readonly summary: () => string
  /** Reports a violation if nothing was read from the store, because such a run has not tested it. */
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
  const startedAtMs = performance.now()
  server.faults = ({ method, url = '', headers }) => {
    const isOutage = (performance.now() - startedAtMs) % outageEveryMs > outageEveryMs - outageMs
    const fault =
      isOutage || random.chance(faultShare) ? faults[random.below(faults.length)] : undefined
    if (fault !== undefined) counts.faults += 1
    else if (method === 'PUT' && url.includes('.records')) counts.uploads += 1
    // Count only an object's first range, which holds records. The index is also read for other reasons.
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
    credentials: s3Credentials,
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
