/**
 * Sends the responses of one Kafka connection in request order, as the protocol requires. A response that is ready
 * early waits for the ones before it.
 */

/** The consecutive buffers of a response. Empty for a request that expects no response. */
type AnswerBytes = readonly Uint8Array[]

/** Holds the response to one request until all earlier responses are sent. */
interface AnswerSlot {
  answer: AnswerBytes | undefined
}

export class Answers {
  readonly #slots: AnswerSlot[] = []
  readonly #send: (answer: AnswerBytes) => void

  constructor(send: (answer: AnswerBytes) => void) {
    this.#send = send
  }

  /** Number of requests whose response is not ready or is waiting for an earlier one. */
  get count(): number {
    return this.#slots.length
  }

  /** Reserves a slot for the next request. Call the returned function exactly once, with the response. */
  expect(): (answer: AnswerBytes) => void {
    const slot: AnswerSlot = { answer: undefined }
    this.#slots.push(slot)
    return (answer) => {
      slot.answer = answer
      while (this.#slots[0]?.answer !== undefined) {
        const first = this.#slots.shift()
        if (first?.answer !== undefined) this.#send(first.answer)
      }
    }
  }
}
