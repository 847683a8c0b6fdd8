/** Reports the records that a consumer or a queue worker takes from a fetch response. */
import { type RecordHeader } from '../../protocol/core/record/batch-writer.ts'
import { type Operation, type Tracer } from '../../ports/tracer.ts'

/** Creates one span, linked to the context of each record. A corrupt batch fails the span, and later its reader. */
export function traceReceive(
  tracer: Tracer,
  from: Pick<Operation, 'topic' | 'partition' | 'group'>,
  records: Iterable<{ readonly headers: readonly RecordHeader[] }>,
): void {
  const span = tracer.start({ name: 'receive', ...from })
  let recordCount = 0
  try {
    for (const { headers } of records) {
      span.link(headers)
      recordCount += 1
    }
  } catch (error) {
    span.fail(error)
    return
  }
  span.end({ recordCount })
}
