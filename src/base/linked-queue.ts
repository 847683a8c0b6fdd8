/**
 * A FIFO queue of long-lived items, each of which is queued at most once and can leave from any position. A `Set` does
 * the same, but allocates a new table whenever it has been emptied, which happens for every request here.
 */

/** An item's place in one queue. An item that can be in several queues has a link for each. */
export class QueueLink<T> {
  readonly item: T
  isQueued = false
  previous: QueueLink<T> | undefined
  next: QueueLink<T> | undefined

  constructor(item: T) {
    this.item = item
  }
}

export class LinkedQueue<T> {
  #first: QueueLink<T> | undefined
  #last: QueueLink<T> | undefined

  /** The item that has been queued the longest, or undefined if the queue is empty. */
  get first(): T | undefined {
    return this.#first?.item
  }

  /** Adds an item at the end. One that is already queued keeps its position. */
  add(link: QueueLink<T>): void {
    if (link.isQueued) return
    link.isQueued = true
    link.previous = this.#last
    if (this.#last === undefined) this.#first = link
    else this.#last.next = link
    this.#last = link
  }

  delete(link: QueueLink<T>): void {
    if (!link.isQueued) return
    const { previous, next } = link
    if (previous === undefined) this.#first = next
    else previous.next = next
    if (next === undefined) this.#last = previous
    else next.previous = previous
    link.isQueued = false
    link.previous = undefined
    link.next = undefined
  }

  /** Removes and returns the first item. */
  shift(): T | undefined {
    const link = this.#first
    if (link !== undefined) this.delete(link)
    return link?.item
  }

  clear(): void {
    while (this.#first !== undefined) this.delete(this.#first)
  }
}
