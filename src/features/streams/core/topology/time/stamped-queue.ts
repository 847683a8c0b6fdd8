/** A queue of records that have been read but not processed. The records are linked, so it allocates nothing itself. */

export interface Stamped<T> {
  readonly offset: number
  readonly stampMs: number
  next: T | undefined
}

export class StampedQueue<T extends Stamped<T>> {
  first: T | undefined
  #last: T | undefined

  push(record: T): void {
    if (this.#last === undefined) this.first = record
    else this.#last.next = record
    this.#last = record
  }

  shift(): void {
    const { first } = this
    if (first === undefined) return
    this.first = first.next
    first.next = undefined // a dead record in V8's old generation would keep all later ones alive
    if (this.first === undefined) this.#last = undefined
  }
}
