/** Kafka's normalized exchanges: a directory with a file for each sequence, and the sample that CI replays. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { brotliCompressSync, brotliDecompressSync, gunzipSync, gzipSync } from 'node:zlib'
import { patternsOf, type Result, unlistedOf } from './campaign.ts'
import { families } from './families/families.ts'
import { errorCodesOf, range } from './message.ts'
import { nameOf, type Sequence } from './sequence.ts'
import { type Exchange } from './session.ts'

const sampleFile = new URL('kafka-sample.json.br', import.meta.url)

/** Inputs that once showed a bug, which the sample keeps. */
const regressions = /roducerId=negative$|index=negative$|^groupsNames=duplicate$|^members=empty$/

/** Sequences that once showed a bug, and how many of their actions the sample keeps. */
const regressionSequences: Readonly<Record<string, number>> = {
  // A member unsubscribes while it is revoking, gets back what it has revoked, or revokes twice in one epoch.
  'long-consumer-members-12': 60,
  'long-consumer-members-13': 60,
  // A deleted topic's ID, a topic without partitions, and a SyncGroup without a protocol.
  'topics-36': 14,
  'acls-19': 52,
  'classic-group-33': 69,
  // A static member leaves temporarily after its topic has grown.
  'long-consumer-members-49': 37,
  // TxnOffsetCommit at a broker that is not the coordinator.
  'failover-transactions-25': 95,
  // Upgrades and downgrades.
  'long-mixed-group-0': 150,
  // Topics that are not co-partitioned, and a changelog's partition count.
  'long-streams-members-14': 5,
  'long-streams-members-10': 15,
  // The assignment epoch of a group that its last member has left.
  'long-consumer-members-3': 4,
  // A denied group, and a partition that does not exist.
  'acls-46370423': 71,
}

export class Recordings {
  readonly #dir: string

  constructor(dir: string) {
    this.#dir = dir
    mkdirSync(dir, { recursive: true })
  }

  has(sequence: Sequence): boolean {
    return existsSync(this.#file(sequence))
  }

  read(sequence: Sequence): Exchange[] {
    return JSON.parse(gunzipSync(readFileSync(this.#file(sequence))).toString()) as Exchange[]
  }

  write(sequence: Sequence, exchanges: readonly Exchange[]): void {
    writeFileSync(this.#file(sequence), gzipSync(JSON.stringify(exchanges)))
  }

  #file(sequence: Sequence): string {
    return join(this.#dir, `${nameOf(sequence)}.json.gz`)
  }
}

interface Sampled {
  readonly family: string
  readonly seed: number
  readonly actionCount: number
  readonly exchanges: readonly Exchange[]
}

export function readSample(): Map<Sequence, readonly Exchange[]> {
  const sample = JSON.parse(brotliDecompressSync(readFileSync(sampleFile)).toString()) as Sampled[]
  return new Map(
    sample.map(({ family: name, seed, actionCount, exchanges }) => {
      const family = families.find((candidate) => candidate.name === name)
      if (family === undefined) throw new Error(`The sample has the unknown family ${name}.`)
      return [{ family, seed, actions: range(actionCount) }, exchanges]
    }),
  )
}

/**
 * Greedily selects sequences until they have every family, API version, error code and known difference of the campaign. Each is
 * cut after the last action that contributes one. Returns the number of requests.
 */
export function writeSample(results: readonly Result[], recordings: Recordings): number {
  const candidates = results
    .filter((result) => unlistedOf(result).length === 0)
    .map((result) => ({ result, firsts: firstActions(result) }))
  const covered = new Set<string>()
  const sample: Sampled[] = []
  for (;;) {
    const scored = candidates.map(({ result, firsts }) => {
      const added = [...firsts].filter(([feature]) => !covered.has(feature))
      const actionCount = Math.max(0, ...added.map(([, action]) => action + 1))
      return { result, added, actionCount, score: added.length / (actionCount + 30) }
    })
    const { result, added, actionCount } = scored.reduce((best, one) =>
      one.score > best.score ? one : best,
    )
    if (added.length === 0) break
    for (const [feature] of added) covered.add(feature)
    const { family, seed } = result.sequence
    const exchanges = recordings.read(result.sequence).filter(({ action }) => action < actionCount)
    sample.push({ family: family.name, seed, actionCount, exchanges })
  }
  writeFileSync(sampleFile, brotliCompressSync(JSON.stringify(sample)))
  return sample.reduce((sum, { exchanges }) => sum + exchanges.length, 0)
}

/** The first action at which a sequence covers each API version and known difference. */
function firstActions({ sequence, compared, differences }: Result): Map<string, number> {
  const found = [
    ...compared.map(({ api, version, action }) => [`${api} ${version}`, action] as const),
    ...compared.map(({ api, action }) => [`${sequence.family.name} ${api}`, action] as const),
    ...compared.map(
      ({ api, response, action }) =>
        [`${api} error ${Math.max(...errorCodesOf(response))}`, action] as const,
    ),
    ...compared
      .filter(({ input }) => regressions.test(input))
      .map(({ api, input, action }) => [`${api} ${input}`, action] as const),
    ...differences.flatMap((one) =>
      patternsOf(one).map(({ source }) => [source, one.kafka.action] as const),
    ),
  ]
  const kept = new Map(Object.entries(regressionSequences)).get(nameOf(sequence))
  if (kept !== undefined) found.push([nameOf(sequence), kept - 1])
  return new Map(found.toReversed())
}
