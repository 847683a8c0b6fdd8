/**
 * The places in a topology that watermarks do not cross, so that a backlog can change its results. An application stops
 * at each one, before it has written a result that the gap affects, unless `acceptTimeGaps` names it.
 */
import { TopologyError } from '../topology-error.ts'

/** The name of a case in which results can depend on the partition count or the backlog. */
export type TimeGap =
  | 'reread-timestamp'
  | 'topic-cycle'
  | 'chosen-topic'
  | 'own-global-table'
  | 'unstorable-record'

/** Each gap's explanation and remedy. */
export const timeGaps: Readonly<Record<TimeGap, string>> = {
  'reread-timestamp':
    'it reads a topic that this topology also writes, with a timestamp function. If that returns a time before the record timestamp, a backlog can make records late. Remove the function, and set the time before writing: in the first source, or in a processor with delayMsMax',
  'topic-cycle':
    'its records lead to further records in the topic that it reads, which may be late or change a table too late. Write each pass to a separate topic, or keep the state in an aggregate',
  'chosen-topic':
    'it reads a topic that a function in to() has chosen, so it does not wait for that writer, and a backlog can make records late. Separate those records with split(), and pass the topic itself to to()',
  'own-global-table':
    'it looks up a global table that this topology writes, and does not wait for those rows, so a backlog can change the results. Read the topic with builder.table(), and set the lookup key with selectKey()',
  'unstorable-record':
    'a record cannot wait for its turn, so a backlog can change the results. It contains a class instance and has no serde that restores it. Use plain data, or pass such a serde to the operator that produces it',
}

export interface Gap {
  readonly operator: string
  readonly cause: TimeGap
}

export function isTimeGap(cause: unknown): cause is TimeGap {
  return typeof cause === 'string' && Object.hasOwn(timeGaps, cause)
}

/** Throws one error for all gaps that are not accepted. */
export function refuseGaps(gaps: readonly Gap[], accepted: readonly TimeGap[]): void {
  const refused = gaps.filter(({ cause }) => !accepted.includes(cause))
  if (refused.length === 0) return
  const problems = refused.map(({ operator, cause }) => `${operator}: ${timeGaps[cause]}.`)
  const names = Array.from(new Set(gaps.map(({ cause }) => `'${cause}'`))).join(', ')
  throw new TopologyError(
    `${problems.join(' ')} To accept results that depend on the backlog, set acceptTimeGaps: [${names}]`,
  )
}
