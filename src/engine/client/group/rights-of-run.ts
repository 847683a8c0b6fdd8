/**
 * Asks the cluster at the start of a `run` for all rights that it needs, so that a program without rights hears of each
 * that is missing at once. Its requests would be refused one after the other, some of them days later: nothing is
 * written to the dead letters before a record fails.
 */
import { type CheckRightsRequest, type CheckRightsResponse } from '../../../core/api/security.ts'
import { askAnyBroker } from '../ask-any-broker.ts'
import { type ClusterView } from '../cluster-view.ts'
import { SluiceError } from '../errors.ts'

/** A run that gets no answer for so long begins without one: each of its requests is checked anyway. */
const patienceMs = 3000

/** The topics, the group and the transactional id that one `run` uses, by name. */
export interface UsedByRun {
  readonly topics: readonly string[]
  readonly group: string
  readonly transactionalId: string | undefined
  readonly deadLetter: string | undefined
  /** The topics to which a topology writes. */
  readonly sinks?: readonly string[]
  /** A queue writes it and reads it. */
  readonly retryTopic?: string
}

/** Rejects with the code of the first missing right; the message has a line for each of them. */
export async function requireRights(
  cluster: ClusterView,
  used: UsedByRun,
  signal: AbortSignal | undefined,
): Promise<void> {
  const atMs = cluster.ports.clock.nowMs() + patienceMs
  const deadline = { atMs, ...(signal && { signal }) }
  let answer: CheckRightsResponse
  try {
    answer = await askAnyBroker(cluster, 'check-rights', { rights: rightsFor(used) }, { deadline })
  } catch (cause) {
    // An older broker does not know the question, and an outage is waited out by the requests that follow.
    if (cause instanceof SluiceError) return
    throw cause
  }
  const missing = answer.results.flatMap(({ error }) => (error === undefined ? [] : [error]))
  const [first] = missing
  if (first === undefined) return
  throw new SluiceError(first.code, missing.map(({ message }) => message).join('\n'))
}

function rightsFor({
  topics,
  group,
  transactionalId,
  deadLetter,
  sinks = [],
  retryTopic,
}: UsedByRun): CheckRightsRequest['rights'] {
  return [
    ...topics.map((name) => ({ operation: 'read', resourceType: 'topic', name }) as const),
    ...sinks.map((name) => ({ operation: 'write', resourceType: 'topic', name }) as const),
    ...(retryTopic === undefined
      ? []
      : (['read', 'write'] as const).map(
          (operation) => ({ operation, resourceType: 'topic', name: retryTopic }) as const,
        )),
    { operation: 'read', resourceType: 'group', name: group },
    ...(transactionalId === undefined
      ? []
      : [{ operation: 'write', resourceType: 'transactional-id', name: transactionalId } as const]),
    ...(deadLetter === undefined
      ? []
      : [{ operation: 'write', resourceType: 'topic', name: deadLetter } as const]),
  ]
}
