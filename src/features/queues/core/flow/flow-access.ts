/** The permissions of one caller on the queues of flows, for one request. They are those of the same calls for a plain job. */
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { type Sender } from '../schedule/entry.ts'
import { type EntryValidator } from '../schedule/entry-validator.ts'

export class FlowAccess {
  readonly caller: Sender
  readonly #validator: EntryValidator
  readonly #denials = new Map<string, Rejection | undefined>()

  constructor(validator: EntryValidator, { principal, peer }: Sender) {
    this.#validator = validator
    this.caller = { principal, peer }
  }

  /** Also rejects a topic that takes no jobs. */
  toAdd(topic: string): Rejection | undefined {
    return this.#denials.getOrInsertComputed(`add ${topic}`, () => {
      const found =
        this.#validator.rejectIfDeleted(topic) ?? this.#validator.writable(this.caller, topic)
      return found.ok ? undefined : found
    })
  }

  /** To run, cancel or retry a job. */
  toWork(topic: string): Rejection | undefined {
    return this.#toRead('read', topic)
  }

  /** To see a job's value, result and errors. */
  toSee(topic: string): Rejection | undefined {
    return this.#toRead('describe', topic)
  }

  #toRead(onGroup: 'read' | 'describe', topic: string): Rejection | undefined {
    return this.#denials.getOrInsertComputed(
      `${onGroup} ${topic}`,
      () =>
        this.#validator.authorizeGroup(this.caller, onGroup, queueOf(topic)) ??
        this.#validator.authorize(this.caller, 'read', topic),
    )
  }
}
