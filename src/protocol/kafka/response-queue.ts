/**
 * Sends the responses of one Kafka connection in request order, as the protocol requires. A response that is ready
 * early waits for the ones before it, and counts against the connection's memory meanwhile.
 */
import type { ConnectionMemory } from '../listener/memory-pool.ts'

/** The consecutive buffers of a response. Empty for a request that expects no response. */
type ResponseBytes = readonly Uint8Array[]

/** Holds the response to one request until all earlier responses are sent. */
interface ResponseSlot {
  response: ResponseBytes | undefined
  heldBytes: number
  readonly handling: Abortable | undefined
}

interface Abortable {
  readonly abort: () => void
}

export class ResponseQueue {
  readonly #slots: ResponseSlot[] = []
  readonly #send: (response: ResponseBytes) => void
  readonly #memory: ConnectionMemory

  constructor(send: (response: ResponseBytes) => void, memory: ConnectionMemory) {
    this.#memory = memory
    this.#send = send
  }

  /** Number of requests whose response is not ready or is waiting for an earlier one. */
  get count(): number {
    return this.#slots.length
  }

  /** Aborts the handling of the requests that have no response yet. */
  abortPending(): void {
    for (const slot of [...this.#slots]) if (slot.response === undefined) slot.handling?.abort()
  }

  /** Reserves a slot for the next request. Call the returned function exactly once, with the response. */
  reserve(handling?: Abortable): (response: ResponseBytes) => void {
    const slot: ResponseSlot = { response: undefined, heldBytes: 0, handling }
    this.#slots.push(slot)
    return (response) => {
      slot.response = response
      if (slot !== this.#slots[0]) {
        for (const { length } of response) slot.heldBytes += length
        this.#memory.add(slot.heldBytes)
      }
      while (this.#slots[0]?.response !== undefined) {
        const first = this.#slots.shift()
        if (first?.response !== undefined) this.#send(first.response)
        if (first !== undefined && first.heldBytes > 0) this.#memory.add(-first.heldBytes)
      }
    }
  }
}
