/** Where a reader starts. */
import { type Offset } from '../../../base/id.ts'
import { type OffsetSpec } from '../../../core/api/list-offsets.ts'
import { type Telemetry } from '../../ports/telemetry.ts'

/** An offset, or the result of an offset lookup. */
export type StartSpec = OffsetSpec | { readonly type: 'offset'; readonly offset: Offset }

/** All records of the new topic were written after the consumer started, so `from` does not apply. */
export function startOfRecreated(telemetry: Telemetry, topic: string): StartSpec {
  const reason = `Topic ${topic} was deleted and recreated: consuming from the beginning.`
  telemetry.log('warn', 'topic-was-recreated', { topic, reason })
  return { type: 'earliest' }
}
