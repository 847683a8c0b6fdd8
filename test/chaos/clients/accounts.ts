/**
 * The bank workload. Each transfer between two accounts is one transaction with a debit and a credit record. A
 * `read_committed` consumer must see both records or neither, so that the total balance never changes.
 */
import { utf8 } from '../../../src/base/bytes.ts'
import { type Random } from '../../../src/base/random.ts'
import { type Client } from '../../../src/app/sdk/client.ts'
import { type Producer } from '../../../src/client/producer/producer.ts'
import { SluiceError } from '../../../src/client/errors.ts'
import { type Clock } from '../../../src/ports/clock.ts'
import { sleep } from '../../../src/runtime/sleep.ts'
import { type Violation } from '../../../src/testkit/sim/history.ts'
import { type Until } from '../until.ts'
import { readCommitted, type TextTopic } from './read-committed.ts'

/** The outcome of a transfer as its producer saw it. */
export type Outcome = 'committed' | 'aborted' | 'unknown'

/** Two producers run concurrently, each with its own transactional ID. */
const transactionalIds = ['clerk-1', 'clerk-2']
const pauseMsMax = 500
const amountMax = 100
const abortShare = 0.1
const transactionTimeoutMs = 10_000

class IntentionalAbort extends Error {}

/** Runs the transfers. Each partition of the topic is one account. */
export class Accounts {
  readonly #client: Client
  readonly #topic: TextTopic
  readonly #random: Random
  readonly #clock: Clock
  readonly #outcomes = new Map<string, Outcome>()
  #closing = new AbortController()
  #working: Promise<unknown> = Promise.resolve()

  constructor(client: Client, topic: TextTopic, deps: { random: Random; clock: Clock }) {
    this.#client = client
    this.#topic = topic
    this.#random = deps.random
    this.#clock = deps.clock
  }

  /** The number of attempted transfers. */
  get transferCount(): number {
    return this.#outcomes.size
  }

  /** Starts the producers. */
  open(): void {
    this.#closing = new AbortController()
    this.#working = Promise.all(
      transactionalIds.map(async (transactionalId) => this.#runProducer(transactionalId)),
    )
    this.#working.catch(() => undefined) // `close` rethrows the error.
  }

  /** Stops the producers and waits for the transfers in progress. */
  async close(): Promise<void> {
    this.#closing.abort()
    await this.#working
  }

  /** Pauses the transfers, reads all accounts, resumes the transfers and returns the violations. */
  async audit(until: Until): Promise<readonly Violation[]> {
    await this.close()
    const entries = await readCommitted(this.#client, this.#topic, until)
    this.open()
    const violations = checkAccounts(entries, this.#outcomes)
    // A transfer that has been visible must stay so, whatever its producer saw.
    for (const [id = ''] of entries.map((entry) => entry.split(' ')))
      if (this.#outcomes.get(id) === 'unknown') this.#outcomes.set(id, 'committed')
    return violations
  }

  async #runProducer(transactionalId: string): Promise<void> {
    const producer = this.#client.producer({ transactionalId, transactionTimeoutMs })
    const { signal } = this.#closing
    while (!signal.aborted) {
      await this.#transfer(producer)
      await sleep(this.#clock, pauseMsMax * this.#random.next(), signal)
    }
    await producer.close()
  }

  async #transfer(producer: Producer): Promise<void> {
    const { name, partitionCount } = this.#topic
    const id = `transfer-${this.#outcomes.size}`
    this.#outcomes.set(id, 'unknown')
    const amount = 1 + this.#random.below(amountMax)
    const [from, to] = [this.#random.below(partitionCount), this.#random.below(partitionCount)]
    const isAborted = this.#random.chance(abortShare)
    try {
      await producer.transaction(async (tx) => {
        await tx.send(name, { partition: from, value: utf8(`${id} ${-amount}`) })
        await tx.send(name, { partition: to, value: utf8(`${id} ${amount}`) })
        if (isAborted) throw new IntentionalAbort()
      })
      this.#outcomes.set(id, 'committed')
    } catch (cause) {
      if (!(cause instanceof SluiceError || cause instanceof IntentionalAbort)) throw cause
      if (cause instanceof IntentionalAbort || cause.outcome === 'refused')
        this.#outcomes.set(id, 'aborted')
    }
  }
}

/** Checks the committed entries, each of the form `<transfer ID> <amount>`, against the producers' outcomes. */
export function checkAccounts(
  entries: readonly string[],
  outcomes: ReadonlyMap<string, Outcome>,
): readonly Violation[] {
  const amountsById = new Map<string, number[]>()
  for (const entry of entries) {
    const [id = '', amount = ''] = entry.split(' ')
    amountsById.set(id, [...(amountsById.get(id) ?? []), Number(amount)])
  }
  const violations: Violation[] = []
  for (const [id, amounts] of amountsById) {
    const sum = amounts.reduce((total, amount) => total + amount, 0)
    if (outcomes.get(id) === 'aborted')
      violations.push({ rule: 'L9', message: `${id} was aborted but is visible` })
    else if (sum !== 0)
      violations.push({
        rule: 'T1',
        message: `the total is off by ${sum}: ${id} is only partly visible`,
      })
    else if (amounts.length > 2)
      violations.push({ rule: 'L6', message: `${id} appears ${amounts.length / 2} times` })
  }
  for (const [id, outcome] of outcomes)
    if (outcome === 'committed' && !amountsById.has(id))
      violations.push({ rule: 'L1', message: `${id} was committed but is missing` })
  return violations
}
