/**
 * Runs and checks an exactly-once Streams application that counts the words of the work topic. The application emits
 * every update, so the committed counts of a word must be 1, 2, 3 and so on, up to its number of occurrences.
 */
import { type Client } from '../../../src/app/sdk/client.ts'
import { type Violation } from '../../../src/testkit/sim/history.ts'
import { workTopic } from '../roles.ts'
import { DeadlineError, type Until, untilDone } from '../until.ts'
import { readCommitted, type TextTopic } from './read-committed.ts'
import { MemberPool, type MemberPoolOptions } from './member-pool.ts'
import { readToEnds } from './read-to-ends.ts'

/** The output topic. It receives a value such as `p0 17` each time a count increases. */
export const wordCounts: TextTopic = { name: 'word-counts', partitionCount: 2 }

const program = new URL('word-counter.ts', import.meta.url)
/** A killed member keeps its partitions until its session expires, and its replacement then needs time to start. */
const finishMsMax = 120_000

/** Splits a value into words: `p0.137` yields `p0` and `7`. There are about twenty distinct words. */
export function wordsOf(value: string): readonly string[] {
  const text = value.trimEnd()
  return [text.slice(0, text.indexOf('.')), text.slice(-1)]
}

/** The application's instances, each in a worker thread that can be killed. */
export class WordCount {
  readonly #client: Client
  readonly #members: MemberPool
  #wordCount = 0

  constructor(client: Client, options: Omit<MemberPoolOptions, 'group' | 'topic' | 'program'>) {
    this.#client = client
    this.#members = new MemberPool({ ...options, group: 'word-count', topic: workTopic, program })
  }

  get killedCount(): number {
    return this.#members.killedCount
  }

  /** The number of words counted. Set by `finish`. */
  get wordCount(): number {
    return this.#wordCount
  }

  /** Runs the application until `finish` is called. */
  async run(): Promise<void> {
    await this.#members.run()
  }

  /** Waits until every word is counted, and checks the counts. The producers of the work topic must have stopped. */
  async finish(until: Until): Promise<readonly Violation[]> {
    this.#members.stopKilling()
    let counts: readonly string[] = []
    let words: readonly string[] = []
    const poll = async (): Promise<{
      readonly done: number
      readonly of: number
      readonly found: true
    }> => {
      this.#members.throwFailure()
      // Read the words after the counts, so that they include every word that was counted.
      counts = await readCommitted(this.#client, wordCounts, until)
      words = await this.#readWords()
      return { done: counts.length, of: words.length, found: true }
    }
    try {
      await untilDone(until, { what: 'every word is counted', stallMsMax: finishMsMax, poll })
    } catch (cause) {
      if (!(cause instanceof DeadlineError)) throw cause
      const message = `the word count made no progress for ${finishMsMax / 1000} s: ${counts.length} of ${words.length} words are counted`
      return [{ rule: 'liveness', message }, ...checkCounts(counts, words, { isComplete: false })]
    }
    this.#wordCount = words.length
    return checkCounts(counts, words, { isComplete: true })
  }

  async close(): Promise<void> {
    await this.#members.close()
  }

  async #readWords(): Promise<readonly string[]> {
    const ends = await this.#client.admin.listOffsets(workTopic, { type: 'latest' })
    const records = await readToEnds(
      this.#client,
      workTopic,
      new Map(ends.map(({ partition, offset = 0 }) => [partition, offset])),
    )
    return [...records.values()].flat().flatMap(({ value }) => wordsOf(value))
  }
}

/**
 * Checks `T4`: no count is duplicated or skipped, and each final count equals the word's number of occurrences.
 * `counts` are values such as `p0 17`. Those of one word must be in the order in which they were written.
 */
export function checkCounts(
  counts: readonly string[],
  words: readonly string[],
  { isComplete }: { readonly isComplete: boolean },
): readonly Violation[] {
  const violations: Violation[] = []
  const violate = (message: string): void => {
    violations.push({ rule: 'T4', message })
  }
  const counted = new Map<string, number>()
  for (const text of counts) {
    const [word = '', count = ''] = text.split(' ')
    const before = counted.get(word) ?? 0
    if (Number(count) !== before + 1)
      violate(`the count of the word '${word}' went from ${before} to ${count}`)
    counted.set(word, Number(count))
  }
  const occurrences = new Map<string, number>()
  for (const word of words) occurrences.set(word, (occurrences.get(word) ?? 0) + 1)
  for (const word of new Set([...counted.keys(), ...occurrences.keys()])) {
    const [count, expected] = [counted.get(word) ?? 0, occurrences.get(word) ?? 0]
    if (count > expected || (isComplete && count < expected))
      violate(`the word '${word}' occurs ${expected} times, but its committed count is ${count}`)
  }
  return violations
}
