/**
 * Probes whether an unresponsive broker's process is gone. A running host refuses a connection immediately if no
 * process is listening, which distinguishes a crash from a pause, a network partition or a slow broker long before the
 * session expires. Two refused connections, some time apart, count as evidence. A timeout, a reset after accept or a
 * DNS failure does not, and leaves the broker to its session timeout.
 */
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Transport } from '../../ports/transport.ts'
import { sleep } from '../../runtime/sleep.ts'

/** Probing starts after a broker has had no heartbeat in flight for this long. */
export const probeAfterMs = 300

/** Pause between the two probes. */
const probePauseMs = 100

/** A probe that times out is not evidence. */
const probeTimeoutMs = 250

export interface CrashProbe {
  readonly clock: Clock
  readonly transport: Transport
  /** The broker's inter-broker listener. */
  readonly endpoint: Pick<Endpoint, 'host' | 'port'>
  /** Whether the broker is still unresponsive. Checked before each probe and before the result. */
  readonly isUnresponsive: () => boolean
  readonly signal: AbortSignal
}

/** Resolves to true if both connections were refused and the broker stayed unresponsive. */
export async function findCrashEvidence(probe: CrashProbe): Promise<boolean> {
  if (!(await isRejected(probe))) return false
  await sleep(probe.clock, probePauseMs, probe.signal)
  return (await isRejected(probe)) && probe.isUnresponsive()
}

async function isRejected(probe: CrashProbe): Promise<boolean> {
  if (probe.signal.aborted || !probe.isUnresponsive()) return false
  const { host, port } = probe.endpoint
  return (await probe.transport.probe(host, port, probeTimeoutMs)) === 'refused'
}
