/** The Sluice side of a comparison: real node processes with default settings, driven by the SDK in a child process. */
import { setTimeout as pause } from 'node:timers/promises'
import { Client } from '../../../src/app/sdk/index.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { run } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { type LoadResult, type LoadSpec, type Work } from '../load/spec.ts'
import { type Case } from './cases.ts'
import { scaledCount, formatSettings, type Side, type Timing } from './side.ts'

const loadProgram = new URL('../load/main.ts', import.meta.url).pathname
const drainSeconds = 120
/** Both sides remove deleted files within a second, so that the disk is idle for the next run. */
const fastDeletionConfig = { 'file.delete.delay.ms': '1000' } as const
const deletionMs = 1500

/** Runs a load generator to completion. */
export async function runLoad(spec: LoadSpec): Promise<LoadResult> {
  const limitSeconds = spec.warmUpSeconds + spec.seconds + drainSeconds
  const { stdout } = await run(process.execPath, [loadProgram, JSON.stringify(spec)], {
    limitSeconds,
    what: `the load generator for ${spec.topic}`,
  })
  return JSON.parse(stdout) as LoadResult // decoder: trusted output of the load generator
}

function sluiceTopicConfig(load: Case): Readonly<Record<string, string>> {
  return {
    flush: load.flush,
    ...(load.nodeCount === 3 && { 'min.insync.replicas': '2' }),
    ...fastDeletionConfig,
  }
}

/** Producer options that differ from the SDK's defaults. */
function sluiceProducerOptions(load: Case): {
  readonly batchBytesMax?: number
  readonly lingerMs?: number
} {
  return load.isTuned === true ? { batchBytesMax: 131_072, lingerMs: 5 } : {}
}

export async function startSluice(nodeCount: number): Promise<Side> {
  const running = await startTemporaryCluster({ nodeCount })
  const stop = registerCleanup(async () => running[Symbol.asyncDispose]())
  const client = new Client({ bootstrap: running.bootstrap, clientId: 'bench-admin' })
  const pids = running.status.nodes.flatMap(({ pid }) => pid ?? [])
  let topicCount = 0
  const withTopic = async (load: Case, work: Work, timing: Timing): Promise<LoadResult> => {
    const topic = `${load.name}-${(topicCount += 1)}`
    await create(client, topic, load)
    try {
      return await runLoad({
        bootstrap: running.bootstrap,
        topic,
        work,
        ...timing,
        brokerPids: pids,
      })
    } finally {
      await client.admin.deleteTopic(topic)
      await pause(deletionMs)
    }
  }
  return {
    name: 'Sluice',
    pids,
    settings: (load) =>
      `topic ${formatSettings(sluiceTopicConfig(load))} producer ${formatSettings(sluiceProducerOptions(load))}`,
    prepare: async (load, timing) => {
      if (load.work.type !== 'consume') {
        await withTopic(load, workOf(load, timing), { ...timing, seconds: timing.warmUpSeconds })
        return
      }
      await create(client, load.name, load)
      await fill(client, load.name, load.work, scaledCount(load.work.recordCount, timing))
    },
    measure: async (load, timing) => {
      const work = workOf(load, timing)
      if (load.work.type !== 'consume') return withTopic(load, work, timing)
      const { bootstrap } = running
      return runLoad({ bootstrap, topic: load.name, work, ...timing, brokerPids: pids })
    },
    finish: async (load) => {
      if (load.work.type === 'consume') await client.admin.deleteTopic(load.name)
    },
    close: async () => {
      await client.close()
      await stop()
    },
  }
}

async function create(client: Client, topic: string, load: Case): Promise<void> {
  await client.admin.createTopic(topic, {
    partitions: load.partitionCount,
    replicationFactor: load.nodeCount,
    config: sluiceTopicConfig(load),
  })
}

function workOf(load: Case, timing: Timing): Case['work'] {
  const { work } = load
  switch (work.type) {
    case 'produce':
      return { ...work, ...sluiceProducerOptions(load) }
    case 'rate':
      return work
    case 'consume':
    case 'end-to-end':
      return { ...work, recordCount: scaledCount(work.recordCount, timing) }
  }
}

/** Writes at least `count` records to a topic, in chunks of 1,000, for consumers to read. */
export async function fill(
  client: Client,
  topic: string,
  { recordBytes }: Pick<Work, 'recordBytes'>,
  count: number,
): Promise<void> {
  await using producer = client.producer()
  const value = new Uint8Array(recordBytes).fill(65)
  const chunk = Array.from({ length: 1000 }, () => ({ value }))
  for (let done = 0; done < count; done += chunk.length) await producer.sendMany(topic, chunk)
  await producer.flush()
}
