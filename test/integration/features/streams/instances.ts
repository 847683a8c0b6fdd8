/** Runs instances of a Streams application on simulated machines that a test can kill, and collects their output. */
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { textOf } from '../../../../src/base/bytes.ts'
import { type Topology } from '../../../../src/features/streams/core/topology/topology.ts'
import { PortableClient } from '../../../portable-client.ts'
import { type ConsumedRecord } from '../../../../src/client/consumer/consumed-record.ts'
import { type TopicHandle } from '../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { type StreamsOptions } from '../../../../src/features/streams/client/streams-options.ts'
import { type TaskMetrics } from '../../../../src/features/streams/client/tasks/task-context.ts'
import { type SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { interceptedTransport, type Interceptor } from '../../client/start-cluster.ts'

export interface Instance {
  readonly app: StreamsApp
  readonly machine: SimMachine
  readonly warnings: readonly string[]
  readonly kill: () => void
  /** Returns the metrics of the running tasks. Throws the error that has stopped the instance. */
  readonly tasks: () => readonly TaskMetrics[]
}

/** Starts an instance of the application `app` in the background. */
export function startInstance(
  test: TestCluster,
  topology: Topology,
  options: Partial<StreamsOptions> = {},
  interceptor?: Interceptor,
): Instance {
  const { machine, ports } = test.parts().cluster.clientMachine()
  const warnings: string[] = []
  const log: typeof ports.telemetry.log = (level, event, fields) => {
    if (level === 'warn') warnings.push(`${event}: ${String(fields?.['reason'])}`)
  }
  const bootstrap = test
    .parts()
    .cluster.bootstrap()
    .map(({ host, port }) => `${host}:${port}`)
  const transport = interceptor
    ? interceptedTransport(ports.transport, interceptor)
    : ports.transport
  const client = new PortableClient({ ...ports, transport, telemetry: { log } }, { bootstrap })
  const app = new StreamsApp(client, topology, { applicationId: 'app', ...options })
  const failures: unknown[] = []
  Promise.all([app.start(), app.finished]).catch((cause: unknown) => failures.push(cause))
  return {
    app,
    machine,
    warnings,
    kill: (): void => {
      machine.kill()
    },
    tasks: () => {
      if (failures.length > 0) throw failures[0]
      return app.metrics().filter(({ state }) => state === 'running')
    },
  }
}

/** Returns a list that receives a topic's records until the client closes. */
export function collect<K, V>(
  client: Client,
  from: TopicHandle<K, V>,
): readonly ConsumedRecord<K, V>[] {
  const records: ConsumedRecord<K, V>[] = []
  const read = async (): Promise<void> => {
    for await (const record of client.consumer({ from: 'earliest' }).subscribe(from))
      records.push(record)
  }
  read().catch(() => records.splice(0))
  return records
}

/** Reads `app-dropped-records` as strings. Each header becomes a field, without the prefix `dead-letter-`. */
export async function droppedRecords(
  client: Client,
): Promise<readonly Readonly<Record<string, unknown>>[]> {
  await using consumer = client.consumer({ from: 'earliest' })
  const found = []
  for await (const record of consumer.subscribe('app-dropped-records', { until: 'end' })) {
    const { key, value, timestampMs, headers } = record
    const fields = headers.map(
      (header) =>
        [header.name.replace('dead-letter-', ''), header.value && textOf(header.value)] as const,
    )
    const content = { key: key && textOf(key), value: value && textOf(value), timestampMs }
    found.push({ ...content, ...Object.fromEntries(fields) })
  }
  return found
}
