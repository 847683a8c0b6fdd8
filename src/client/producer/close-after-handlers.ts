/** Closes a producer for `client.close`, which keeps it usable for the handlers that are still running. */
import { type Clock } from '../../ports/clock.ts'
import { sleep } from '../../runtime/sleep.ts'
import { deadlineOf, remainingMs } from '../cluster/deadline.ts'
import { type CallOptions } from '../records.ts'
import { type Producer } from './producer.ts'

/** Interval at which the producer is checked for records that handlers have sent since. */
const pollMs = 250

/**
 * Closes the producer once `handlersDone` resolves. The limits of `Producer.close` apply from the start, because a
 * handler that awaits a send during an outage ends only when that send fails.
 */
export async function closeAfterHandlers(
  producer: Producer,
  { clock, handlersDone }: { readonly clock: Clock; readonly handlersDone: Promise<unknown> },
  options: CallOptions,
): Promise<void> {
  const deadline = deadlineOf(clock, options, Infinity)
  const optionsNow = (): CallOptions =>
    options.timeoutMs === undefined
      ? options
      : { ...options, timeoutMs: remainingMs(clock, deadline) }
  const done = new AbortController()
  const isDone = handlersDone.then(() => {
    done.abort()
  })
  const hasWaitEnded = (): boolean =>
    done.signal.aborted || options.signal?.aborted === true || remainingMs(clock, deadline) === 0
  try {
    while (!hasWaitEnded()) {
      await producer.drain(optionsNow())
      await sleep(clock, Math.min(pollMs, remainingMs(clock, deadline)), done.signal)
    }
  } catch (cause) {
    await producer.close({ timeoutMs: 0 }).catch(() => undefined) // `cause` is the first error
    throw cause
  }
  await producer.close(optionsNow())
  await isDone
}
