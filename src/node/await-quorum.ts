/**
 * Waits until a starting node hears from the quorum. Other voters may be down for hours, so the wait has no timeout. A
 * periodic warning tells the operator which voters are not responding.
 */
import { type Ports } from '../ports/ports.ts'
import { type Quorum } from '../cluster/raft/raft-driver.ts'

type QuorumDiagnostics = Pick<
  Quorum,
  'unreachable' | 'trustError' | 'mismatchedEndpoint' | 'checkpointer'
>
type AwaitedQuorum = QuorumDiagnostics &
  Pick<Quorum, 'leadership' | 'leadershipChanged' | 'refusal'>

/** Longer than an election takes. */
const firstWarningMs = 3000
const warningIntervalMs = 30_000

/** Resolves when a leader is known, the quorum rejects this node, or `signal` aborts. */
export async function awaitQuorum(
  quorum: AwaitedQuorum,
  { clock, telemetry }: Pick<Ports, 'clock' | 'telemetry'>,
  signal: AbortSignal,
): Promise<void> {
  const hasResponse = (): boolean =>
    quorum.leadership().leaderId !== undefined || quorum.refusal() !== undefined
  let ms = firstWarningMs
  while (!(await quorum.leadershipChanged.until(hasResponse, { signal, timeout: { clock, ms } }))) {
    if (signal.aborted) return
    telemetry.log('warn', 'quorum-without-leader', {
      silent: quorum.unreachable(),
      reason: explainNoLeader(quorum),
    })
    ms = warningIntervalMs
  }
}

/** Returns a message that explains why no leader is known and what to check. */
export function explainNoLeader(quorum: QuorumDiagnostics): string {
  const distrust = quorum.trustError()
  if (distrust !== undefined) return `No response from the quorum. ${distrust}`
  const recorded = quorum.mismatchedEndpoint()
  if (recorded !== undefined)
    return `The quorum has no leader yet. The metadata log records this controller at ${recorded}, but it listens elsewhere. If it has moved, list the new addresses in controller.quorum.bootstrap.servers on every controller, and start a majority. Otherwise restore that address (listeners, advertised.listeners, or DNS).`
  const silent = quorum.unreachable()
  const delay = quorum.checkpointer.guard.delay()
  const others = silent.length === 0 ? 'the other voters' : silent.join(', ')
  if (delay === 'stale')
    return `A running voter was restored from an older copy of its disk, so the election waits for ${others}. Start that node. If its disk is lost, see: sluice quorum recover --help`
  if (delay === 'restarted')
    return `A voter of the running majority has restarted, so the election waits for ${others}, which may have newer metadata. Start that node, or wait for controller.quorum.restart.wait.ms.`
  if (silent.length === 0)
    return 'The quorum has no leader yet: a majority of its voters must be running.'
  return `No response from the quorum at ${silent.join(', ')}: start those nodes, or correct controller.quorum.bootstrap.servers.`
}
