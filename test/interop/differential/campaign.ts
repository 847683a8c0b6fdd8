/** Runs sequences on Sluice, compares them with Kafka's recorded exchanges, and shrinks a sequence that differs. */
import { knownSignatures } from '../../../scripts/docs/kafka-known-differences.ts'
import { type RunningCluster, type Product, startCluster } from './clusters.ts'
import { compareSequence, type Comparison, type Difference } from './compare.ts'
import { groupBy, range } from './message.ts'
import { type Cluster, runSequence, type Sequence } from './sequence.ts'
import { type Exchange } from './session.ts'

const concurrency = 16
/** Sluice's in-memory cluster is replaced after this many sequences, to bound its memory. */
const sequencesPerSluice = 400

export interface Result extends Comparison {
  readonly sequence: Sequence
}

const matched = new Map<string, readonly RegExp[]>()

/** Returns the patterns of the known differences that match. */
export function patternsOf({ signature }: Difference): readonly RegExp[] {
  const found =
    matched.get(signature) ?? knownSignatures.filter((pattern) => pattern.test(signature))
  matched.set(signature, found)
  return found
}

export function unlistedOf({ differences }: Comparison): Difference[] {
  return differences.filter((difference) => patternsOf(difference).length === 0)
}

/** Runs the sequences concurrently, on as many clusters as their families need. */
export async function runAll(
  product: Product,
  sequences: readonly Sequence[],
  run: (sequence: Sequence, cluster: Cluster) => Promise<void>,
): Promise<void> {
  const byCluster = groupBy(sequences, ({ family }) => `${family.nodeCount} ${family.isProcess}`)
  for (const waiting of byCluster.values())
    while (waiting.length > 0) {
      const batch = waiting.splice(0, product === 'Sluice' ? sequencesPerSluice : Infinity)
      await using cluster = await startCluster(product, batch[0].family)
      // Failovers come last: they change the coordinators' epochs, and wait for every running sequence.
      for (const hasFailovers of [false, true]) {
        const queue = batch.filter(({ family }) => family.hasFailovers === hasFailovers)
        const work = async (): Promise<void> => {
          for (let next = queue.shift(); next !== undefined; next = queue.shift())
            await run(next, cluster)
        }
        await Promise.all(range(concurrency).map(work))
      }
    }
}

/** Runs the sequences on Sluice, and compares each with Kafka's exchanges. */
export async function replay(
  sequences: readonly Sequence[],
  recorded: (sequence: Sequence) => readonly Exchange[],
): Promise<Result[]> {
  const results: Result[] = []
  await runAll('Sluice', sequences, async (sequence, cluster) => {
    const expected = recorded(sequence)
    const exchanges = await runSequence(cluster, { ...sequence, expected })
    results.push({ sequence, ...compareSequence(expected, exchanges) })
  })
  return results
}

/** Removes actions from a sequence for as long as both products still show the difference. Returns Kafka's exchanges. */
export async function shrink(
  sequence: Sequence,
  difference: Difference,
): Promise<readonly Exchange[]> {
  await using kafka: RunningCluster = await startCluster('Kafka', sequence.family)
  await using sluice: RunningCluster = await startCluster('Sluice', sequence.family)
  let shortest: readonly Exchange[] = []
  const actions = await minimize(range(difference.kafka.action + 1), async (candidate) => {
    const run = async (cluster: Cluster): Promise<Exchange[]> =>
      runSequence(cluster, { ...sequence, actions: candidate })
    const comparison = compareSequence(...(await Promise.all([run(kafka), run(sluice)])))
    const differs = unlistedOf(comparison).some((one) => fieldOf(one) === fieldOf(difference))
    if (differs) shortest = comparison.compared
    return differs
  })
  return actions === undefined ? [] : shortest
}

/** A signature without its values, which change as actions are left out. */
function fieldOf({ signature }: Difference): string {
  return signature.split(': ')[0]
}

/** Delta debugging: drops ever smaller runs of items while `fails` holds. Returns undefined if it never held. */
export async function minimize(
  items: readonly number[],
  fails: (candidate: readonly number[]) => Promise<boolean>,
): Promise<readonly number[] | undefined> {
  if (!(await fails(items))) return undefined
  let kept = items
  for (let size = Math.ceil(kept.length / 2); size >= 1; size = Math.floor(size / 2))
    for (let at = 0; at < kept.length;) {
      const candidate = kept.toSpliced(at, size)
      if (await fails(candidate)) kept = candidate
      else at += size
    }
  return kept
}
