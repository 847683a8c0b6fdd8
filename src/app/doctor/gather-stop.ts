/**
 * Collects the input of `check-stop.ts`. The metadata lists a hung node as in sync until a timeout expires, so each
 * node that would take over must prove that it is alive now: a broker by responding, a voter by fetching.
 */
import { type MetadataResponse } from '../../protocol/core/api/metadata.ts'
import { brokersSelectedBy } from '../../cluster/metadata/core/hosts.ts'
import { requestAnyBroker } from '../../client/cluster/request-any-broker.ts'
import { SluiceError } from '../../client/errors.ts'
import { mapBounded } from '../../runtime/semaphore.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type Client } from '../sdk/client.ts'
import { standbyIds } from './check-demotions.ts'
import { type StopInfo } from './check-stop.ts'

/** Maximum number of concurrent requests for topic configurations. */
const concurrencyMax = 32
const pollMs = 100

/** `timeoutMs` is how long another node may take to show that it is alive. */
export async function gatherStop(
  client: Client,
  { id, known, timeoutMs }: { id: number; known: MetadataResponse; timeoutMs: number },
): Promise<StopInfo> {
  const { admin } = client
  const ids = brokersSelectedBy(known.brokers, id)
  const [{ cluster, silent: unresponsive }, { quorum, unresponsiveVoters }] = await Promise.all([
    pollBrokers(client, known, timeoutMs),
    awaitVoters(client, ids, timeoutMs),
  ])
  const names = cluster.topics
    .filter(({ partitions }) => partitions.some(({ isr }) => isr.some((one) => ids.includes(one))))
    .map(({ name }) => name)
  const minIsr = await mapBounded(concurrencyMax, names, async (name) => {
    const entries = await admin.describeConfig({ type: 'topic', name })
    return [name, entries.find(({ key }) => key === 'min.insync.replicas')?.value ?? '-1'] as const
  })
  const { brokers, topics } = cluster
  const standbys = await awaitStandbys(client, cluster, timeoutMs)
  return {
    brokers,
    topics,
    quorum,
    minIsr: new Map(minIsr),
    standbys,
    unresponsive,
    unresponsiveVoters,
  }
}

/** Finds the standbys whose logs reach, within the timeout, the ends that the leaders' logs have now. */
export async function awaitStandbys(
  client: Client,
  { brokers, topics }: MetadataResponse,
  timeoutMs: number,
): Promise<ReadonlyMap<string, readonly number[]>> {
  const ids = standbyIds(brokers)
  const awaited = topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ partition, leader, replicas, isr }) =>
      replicas
        .filter((id) => ids.includes(id) && !isr.includes(id))
        .flatMap((id) =>
          leader === undefined ? [] : { name: `${topic}-${partition}`, id, leader },
        ),
    ),
  )
  const { clock } = client.connection().ports
  const endAtMs = clock.nowMs() + timeoutMs
  const targets = await logEndsOf(client, new Set(awaited.map(({ leader }) => leader)), timeoutMs)
  for (;;) {
    const ends = await logEndsOf(client, new Set(awaited.map(({ id }) => id)), timeoutMs)
    const caughtUp = awaited.filter(
      ({ name, id, leader }) =>
        (ends.get(`${name}@${id}`) ?? -1) >= (targets.get(`${name}@${leader}`) ?? Infinity),
    )
    if (caughtUp.length === awaited.length || clock.nowMs() >= endAtMs) {
      const byName = Map.groupBy(caughtUp, ({ name }) => name)
      return new Map(Array.from(byName, ([name, all]) => [name, all.map(({ id }) => id)]))
    }
    await sleep(clock, pollMs)
  }
}

/** The end offsets of the writable logs of those brokers that respond, by `TOPIC-PARTITION@BROKER`. */
async function logEndsOf(
  { admin }: Client,
  brokers: ReadonlySet<number>,
  timeoutMs: number,
): Promise<ReadonlyMap<string, number>> {
  const ends = new Map<string, number>()
  await mapBounded(concurrencyMax, [...brokers], async (id) => {
    const directories = await admin.describeLogDirs(id, { timeoutMs }).catch((cause: unknown) => {
      if (cause instanceof SluiceError) return []
      throw cause
    })
    for (const { state, logs } of directories)
      for (const { topic, partition, endOffset, isFuture } of state === 'online' ? logs : [])
        if (!isFuture) ends.set(`${topic}-${partition}@${id}`, endOffset)
  })
  return ends
}

/** The newest metadata that any broker has, and the unfenced brokers that do not respond. */
async function pollBrokers(
  client: Client,
  known: MetadataResponse,
  timeoutMs: number,
): Promise<{ readonly cluster: MetadataResponse; readonly silent: readonly number[] }> {
  const view = client.connection()
  const deadline = { atMs: view.ports.clock.nowMs() + timeoutMs }
  const unresponsive: number[] = []
  let newest = { to: -1, metadataOffset: known.metadataOffset }
  const live = known.brokers.filter(({ isFenced }) => !isFenced)
  await Promise.all(
    live.map(async ({ id: to }) => {
      try {
        const options = { to, deadline }
        const { metadataOffset } = await requestAnyBroker(
          view,
          'metadata',
          { topics: 'none' },
          options,
        )
        if (metadataOffset > newest.metadataOffset) newest = { to, metadataOffset }
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
        unresponsive.push(to)
      }
    }),
  )
  if (newest.to === -1) return { cluster: known, silent: unresponsive }
  const again = { to: newest.to, deadline: { atMs: view.ports.clock.nowMs() + timeoutMs } }
  return {
    cluster: await requestAnyBroker(view, 'metadata', { topics: 'all' }, again),
    silent: unresponsive,
  }
}

/**
 * Waits until each remaining voter has fetched from the leader. `unresponsiveVoters` are those that did not within the
 * timeout.
 */
async function awaitVoters(
  client: Client,
  stopping: readonly number[],
  timeoutMs: number,
): Promise<Pick<StopInfo, 'quorum' | 'unresponsiveVoters'>> {
  const { clock } = client.connection().ports
  const startMs = clock.nowMs()
  for (;;) {
    const elapsedMs = clock.nowMs() - startMs
    const quorum = await client.admin.describeQuorum()
    const unresponsiveVoters = quorum.voters
      .filter(({ nodeId, lastFetchMs }) => !stopping.includes(nodeId) && lastFetchMs > elapsedMs)
      .map(({ nodeId }) => nodeId)
    if (unresponsiveVoters.length === 0 || elapsedMs >= timeoutMs)
      return { quorum, unresponsiveVoters }
    await sleep(clock, pollMs)
  }
}
