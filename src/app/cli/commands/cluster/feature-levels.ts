/**
 * Finds the target levels of `sluice features upgrade`. Every broker is queried, because a broker that still runs an
 * older version does not know that a newer level exists.
 */
import { type FeatureDescription } from '../../../../protocol/core/api/features.ts'
import { requestAnyBroker } from '../../../../client/cluster/request-any-broker.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type Client } from '../../../sdk/client.ts'

/** Levels by feature name. */
export type FeatureLevels = Readonly<Record<string, number>>

/** The highest levels that each broker supports, by broker ID. Brokers that do not respond are omitted. */
export async function levelsByBroker(
  client: Client,
  timeoutMs: number,
): Promise<ReadonlyMap<number, FeatureLevels>> {
  const { brokers } = await client.admin.describeCluster()
  const view = client.connection()
  const deadline = { atMs: view.ports.clock.nowMs() + timeoutMs }
  const live = brokers.filter(({ isFenced }) => !isFenced)
  const responses = live.map(async ({ id: to }) => {
    try {
      const { features } = await requestAnyBroker(view, 'describe-features', {}, { to, deadline })
      return [[to, newestOf(features)] as const]
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      return []
    }
  })
  return new Map((await Promise.all(responses)).flat())
}

export function newestOf(features: readonly FeatureDescription[]): FeatureLevels {
  return Object.fromEntries(features.map(({ name, newest }) => [name, newest]))
}

export function highestOf(all: readonly FeatureLevels[]): FeatureLevels {
  const highest: Record<string, number> = {}
  for (const [name, level] of all.flatMap((levels) => Object.entries(levels)))
    highest[name] = Math.max(level, highest[name] ?? level)
  return highest
}

/** One phrase for each broker that does not support `target`: `broker 3 supports metadata.version 9 at most`. */
export function brokersBehind(
  byBroker: ReadonlyMap<number, FeatureLevels>,
  target: FeatureLevels,
): readonly string[] {
  return [...byBroker].flatMap(([id, supported]) => {
    const lower = Object.entries(target)
      .filter(([name, level]) => (supported[name] ?? 1) < level)
      .map(([name]) => `${name} ${supported[name] ?? 1}`)
    return lower.length === 0 ? [] : `broker ${id} supports ${lower.join(' and ')} at most`
  })
}
