/**
 * The clients that run in addition to the producers: a consumer group, a group that copies records exactly once, an
 * exactly-once word count, queue workers, and the bank workload. Members of all four groups are killed at random.
 */
import { type Client, type ClientOptions } from '../../../src/app/sdk/index.ts'
import { type Random } from '../../../src/base/random.ts'
import { type Clock } from '../../../src/ports/clock.ts'
import { type Violation } from '../../../src/testkit/sim/history.ts'
import { type ChaosPlan } from '../plan.ts'
import { workTopic } from '../roles.ts'
import { type Until, untilDone } from '../until.ts'
import { Accounts } from './accounts.ts'
import { readCommitted, type TextTopic } from './read-committed.ts'
import { checkGroup } from './group-checker.ts'
import { MemberPool } from './member-pool.ts'
import { QueueWorkers } from './queue-workers.ts'
import { quietClient } from './quiet-client.ts'
import { WordCount, wordCounts } from './word-count.ts'

const accounts: TextTopic = { name: 'accounts', partitionCount: 3 }
const copies: TextTopic = { name: 'copies', partitionCount: 3 }
/** A killed member keeps its partitions until its session expires, and its replacement then needs time to start. */
const finishMsMax = 120_000
const describeOptions = { timeoutMs: 5000 }
const failuresMax = 20
/** A word count instance lives longer than other members, because it is more expensive to start. */
const wordCountLifetimeFactor = 2

/** The topics that these clients need. */
export const auxiliaryTopics: readonly TextTopic[] = [accounts, copies, wordCounts]

export class AuxiliaryClients {
  readonly #client: Client
  readonly #accounts: Accounts
  readonly #readers: MemberPool
  readonly #copiers: MemberPool
  readonly #wordCount: WordCount
  readonly #queue: QueueWorkers
  #copyCount = 0

  constructor(
    { memberCount, memberLifeMs }: ChaosPlan,
    clientOptions: ClientOptions,
    { random, clock }: { readonly random: Random; readonly clock: Clock },
  ) {
    this.#client = quietClient(clientOptions, 'guests')
    this.#accounts = new Accounts(this.#client, accounts, { random: random.fork('money'), clock })
    const members = (group: string, copyTo?: string): MemberPool =>
      new MemberPool({
        clientOptions,
        group,
        topic: workTopic,
        count: memberCount,
        killEveryMs: memberLifeMs,
        random: random.fork(group),
        clock,
        ...(copyTo !== undefined && { copyTo }),
      })
    this.#readers = members('readers')
    this.#copiers = members('copiers', copies.name)
    this.#wordCount = new WordCount(this.#client, {
      clientOptions,
      count: 2,
      killEveryMs: wordCountLifetimeFactor * memberLifeMs,
      random: random.fork('words'),
      clock,
    })
    const workers = { clientOptions, topic: workTopic, count: 2, killEveryMs: memberLifeMs, clock }
    this.#queue = new QueueWorkers(this.#client, { ...workers, random: random.fork('workers') })
  }

  /** Runs the clients until `finish` is called. */
  async run(): Promise<void> {
    this.#accounts.open()
    await Promise.all([
      this.#readers.run(),
      this.#copiers.run(),
      this.#wordCount.run(),
      this.#queue.run(),
    ])
  }

  /** Checks the account balances and returns the violations. */
  async audit(until: Until): Promise<readonly Violation[]> {
    return this.#accounts.audit(until)
  }

  /** Waits until the groups have reached the end of every partition, and returns all violations. */
  async finish(ends: ReadonlyMap<number, number>, until: Until): Promise<readonly Violation[]> {
    this.#readers.stopKilling()
    this.#copiers.stopKilling()
    const totalRecords = [...ends.values()].reduce((sum, end) => sum + end, 0)
    // Query the cluster, because a member may be killed after a commit and before it reports that commit.
    await untilDone(until, {
      what: `all ${totalRecords} records are processed`,
      stallMsMax: finishMsMax,
      poll: async () => {
        this.#readers.throwFailure()
        const { partitions } = await this.#client.admin.groups.describe('readers', describeOptions)
        const done = partitions.reduce((sum, { committed = 0 }) => sum + committed, 0)
        return { done, of: totalRecords, found: true }
      },
    })
    const positions = [...ends].flatMap(([partition, end]) =>
      Array.from({ length: end }, (_, offset) => `${partition}@${offset}`),
    )
    const copied = await untilDone(until, {
      what: `all ${positions.length} records are copied`,
      stallMsMax: finishMsMax,
      poll: async () => {
        const found = await readCommitted(this.#client, copies, until)
        return { done: new Set(found).size, of: positions.length, found }
      },
    })
    this.#copyCount = copied.length
    // A terminated thread has delivered all its messages.
    await this.#readers.close()
    return [
      ...(await this.audit(until)),
      ...checkGroup(this.#readers.events, ends),
      ...checkCopies(copied, positions),
      ...(await this.#wordCount.finish(until)),
      ...(await this.#queue.finish(ends, until)),
    ]
  }

  /** Summarizes the clients' work in one line. */
  summary(): string {
    const groups = [this.#readers, this.#copiers, this.#wordCount, this.#queue]
    const killedCount = groups.reduce((sum, group) => sum + group.killedCount, 0)
    return `${this.#accounts.transferCount} transfers, ${this.#copyCount} records copied, ${this.#wordCount.wordCount} words counted, ${this.#queue.handledCount} jobs handled, ${killedCount} members killed`
  }

  /** Describes groups, transactions and recent member failures, as evidence for a stalled run. */
  async describeState(): Promise<unknown> {
    const { groups, transactions } = this.#client.admin
    const textOf = (cause: unknown): string => String(cause)
    const listed = await transactions.list({}, describeOptions).catch(textOf)
    const failures = [...this.#readers.events, ...this.#copiers.events].filter(
      ({ type }) => type === 'failed',
    )
    return {
      groups: await Promise.all(
        ['readers', 'copiers', 'word-count', 'workers'].map(async (group) =>
          groups.describe(group, describeOptions).catch(textOf),
        ),
      ),
      transactions:
        typeof listed === 'string'
          ? listed
          : await Promise.all(
              listed.map(async ({ transactionalId }) =>
                transactions.describe(transactionalId, describeOptions).catch(textOf),
              ),
            ),
      failures: failures.slice(-failuresMax),
    }
  }

  async close(): Promise<void> {
    const all = [this.#accounts, this.#readers, this.#copiers, this.#wordCount, this.#queue]
    await Promise.all(all.map(async (one) => one.close()))
    await this.#client.close()
  }
}

/** Checks `T4`: each source record, identified by `partition@offset`, was copied exactly once. */
export function checkCopies(
  copied: readonly string[],
  positions: readonly string[],
): readonly Violation[] {
  const counts = new Map<string, number>(positions.map((position) => [position, 0]))
  for (const position of copied) counts.set(position, (counts.get(position) ?? 0) + 1)
  return [...counts]
    .filter(([, count]) => count !== 1)
    .map(([position, count]) => ({ rule: 'T4', message: `${position} was copied ${count} times` }))
}
