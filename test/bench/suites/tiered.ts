/**
 * Measures the cost of tiered storage with an object store on the same host: remote reads compared with local reads,
 * and producing with and without uploads.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Client } from '../../../src/app/sdk/index.ts'
import { until } from '../../chaos/until.ts'
import { hasS3Server, startS3Server } from '../../processes/s3-server.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { fill, runLoad } from '../cases/sluice-side.ts'
import { type LoadResult, type Work } from '../load/spec.ts'
import { median, type Row, type Suite } from '../row.ts'

const recordBytes = 1024
const partitions = 4
const tieredConfig = { 'remote.storage.enable': 'true' }

/** Runs on a local directory, and on SeaweedFS if it is installed. */
export const tiered: Suite = async ({ isQuick }) => {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-store-'))
  const rows: Row[] = []
  try {
    rows.push(
      ...(await measure(
        'folder',
        [`remote.log.storage.url=${pathToFileURL(directory).href}`],
        isQuick,
      )),
    )
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
  if (!hasS3Server()) return rows
  await using server = await startS3Server()
  const settings = [
    `remote.log.storage.url=s3://${server.bucket}`,
    `remote.log.storage.endpoint=${server.directEndpoint}`,
  ]
  return [...rows, ...(await measure('SeaweedFS', settings, isQuick))]
}

interface Bench {
  readonly client: Client
  readonly isQuick: boolean
  readonly load: (topic: string, work: Work, seconds: number) => Promise<LoadResult>
}

async function measure(
  store: string,
  settings: readonly string[],
  isQuick: boolean,
): Promise<readonly Row[]> {
  // The cache is smaller than the data, so that every round reads from the object store.
  const set = [
    ...settings,
    'remote.log.manager.task.interval.ms=200',
    'remote.log.cache.bytes=140000000',
  ]
  await using running = await startTemporaryCluster({ nodeCount: 1, set })
  await using client = new Client({ bootstrap: running.bootstrap })
  const brokerPids = running.status.nodes.flatMap(({ pid }) => pid ?? [])
  const load: Bench['load'] = async (topic, work, seconds) => {
    const warmUpSeconds = work.type === 'consume' ? 0 : 1
    return runLoad({
      bootstrap: running.bootstrap,
      topic,
      work,
      warmUpSeconds,
      seconds,
      brokerPids,
    })
  }
  const bench = { client, isQuick, load }
  const rows = [...(await measureReads(bench)), ...(await measureUploads(bench))]
  return rows.map((row) => ({ ...row, name: `tiered, ${store}: ${row.name}` }))
}

async function measureReads({ client, isQuick, load }: Bench): Promise<readonly Row[]> {
  const { admin } = client
  const recordCount = isQuick ? 200_000 : 1_000_000
  await admin.createTopic('local', { partitions })
  await admin.createTopic('old', {
    partitions,
    config: { ...tieredConfig, 'local.retention.bytes': '0' },
  })
  for (const topic of ['old', 'local']) await fill(client, topic, { recordBytes }, recordCount)
  const interval = 'remote.log.upload.interval.ms'
  await admin.alterConfig({ type: 'cluster', name: '' }, { [interval]: '1' })
  await until('all local records are deleted', 300_000, async () => {
    const logs = (await admin.describeLogDirs(1, { topics: ['old'] })).flatMap((one) => one.logs)
    return logs.every(({ bytes }) => bytes === 0) || undefined
  })
  await admin.alterConfig({ type: 'cluster', name: '' }, { [interval]: undefined })
  const read = async (topic: string) =>
    load(topic, { type: 'consume', recordBytes, recordCount }, 120)
  return comparisonRows(
    'reading remote records',
    await measurePairs(isQuick, read, ['local', 'old']),
    0.5,
  )
}

async function measureUploads({ client, isQuick, load }: Bench): Promise<readonly Row[]> {
  let count = 0
  const shares: number[] = []
  const produce = async (kind: string): Promise<LoadResult> => {
    const topic = `${kind}-${++count}`
    await client.admin.createTopic(topic, {
      partitions,
      config: kind === 'uploaded' ? tieredConfig : {},
    })
    const result = await load(
      topic,
      { type: 'produce', recordBytes, call: 'send-many' },
      isQuick ? 2 : 8,
    )
    if (kind === 'uploaded') shares.push(await uploadedShare(client, topic))
    await client.admin.deleteTopic(topic)
    return result
  }
  const name = 'producing with uploads'
  const rows = comparisonRows(
    name,
    await measurePairs(isQuick, produce, ['plain', 'uploaded']),
    0.9,
  )
  // Uploads that lag behind slow the producer less, so the ratio is only meaningful with the uploaded share.
  return [
    ...rows,
    { name: `${name}, in the store at the end`, value: 100 * median(shares), unit: '%' },
  ]
}

/** Requires that no other topic on the broker has records waiting for upload. */
async function uploadedShare({ admin }: Client, topic: string): Promise<number> {
  const [directory] = await admin.describeLogDirs(1, { topics: [topic] })
  const bytes = (directory?.logs ?? []).reduce((sum, log) => sum + log.bytes, 0)
  return 1 - (directory?.objectStore?.waitingBytes ?? bytes) / bytes
}

type Pair = readonly [without: LoadResult, withStore: LoadResult]

async function measurePairs(
  isQuick: boolean,
  run: (topic: string) => Promise<LoadResult>,
  [without, withStore]: readonly [string, string],
): Promise<readonly Pair[]> {
  const pairs: Pair[] = []
  while (pairs.length < (isQuick ? 2 : 3)) pairs.push([await run(without), await run(withStore)])
  return pairs
}

function comparisonRows(name: string, pairs: readonly Pair[], goal: number): readonly Row[] {
  const rate = ({ recordsPerSecond }: LoadResult): number => (recordsPerSecond * recordBytes) / 1e6
  const cost = (result: LoadResult): number =>
    (1000 * result.brokerCpuSeconds) / (rate(result) * result.seconds)
  const sides = (of: typeof rate) => ({
    baseline: median(pairs.map(([without]) => of(without))),
    value: median(pairs.map(([, withStore]) => of(withStore))),
  })
  const [rates, costs] = [sides(rate), sides(cost)]
  return [
    { name, ...rates, unit: 'MB/s', ratio: rates.value / rates.baseline, goal },
    {
      name: `${name}, CPU of the broker`,
      ...costs,
      unit: 's/GB',
      ratio: costs.baseline / costs.value,
    },
  ]
}
