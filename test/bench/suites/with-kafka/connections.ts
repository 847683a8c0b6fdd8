/**
 * Compares the cost of connections on Sluice and Kafka: the time until each has received its first response, and the
 * broker's memory while they are idle. Connections are opened in two steps, to reveal superlinear costs.
 */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type KafkaServer } from '../../kafka/java.ts'
import { residentMiB } from '../../proc.ts'
import { startClusterPair } from '../../cluster-pair.ts'
import { type Suite } from '../../row.ts'
import { rowOf } from '../../alternate.ts'

/** Below Kafka's accept backlog (`socket.listen.backlog.size`), so that no connection attempt has to be retried. */
const concurrency = 40
/** An ApiVersions v0 request without a client ID: API key 18, version 0, correlation ID 1. */
const apiVersions = Buffer.from([0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff])

/** The time since the first connection and the broker's RSS, at the end of a step. */
interface ConnectionCosts {
  readonly seconds: number
  readonly residentMiB: number
}

export const connections: Suite = async ({ isQuick }) => {
  const counts = isQuick ? [200, 1000] : [2000, 10_000]
  await using clusters = await startClusterPair(1)
  const ours = await connectAll(clusters.ours, counts)
  const theirs = await connectAll(clusters.theirs, counts)
  return counts.flatMap((count, step) => {
    const row = (
      name: string,
      unit: string,
      metric: keyof ConnectionCosts,
    ): ReturnType<typeof rowOf> =>
      rowOf({ name, unit, goal: 1, isLowerBetter: true }, [
        { ours: ours[step]?.[metric] ?? Number.NaN, theirs: theirs[step]?.[metric] ?? Number.NaN },
      ])
    return [
      row(`time to open ${count} connections`, 's', 'seconds'),
      row(`memory of a broker with ${count} idle connections`, 'MiB', 'residentMiB'),
    ]
  })
}

async function connectAll(
  { bootstrap, pids: [pid = 0] }: KafkaServer,
  counts: readonly number[],
): Promise<readonly ConnectionCosts[]> {
  const [host = '', port] = bootstrap.split(':')
  const sockets: Socket[] = []
  const openUpTo = async (count: number): Promise<void> => {
    while (sockets.length < count) {
      const socket = connect(Number(port), host)
      sockets.push(socket)
      socket.write(apiVersions)
      await once(socket, 'data')
    }
  }
  const steps: ConnectionCosts[] = []
  const startedAtMs = performance.now()
  try {
    for (const count of counts) {
      await Promise.all(Array.from({ length: concurrency }, async () => openUpTo(count)))
      const seconds = (performance.now() - startedAtMs) / 1000
      steps.push({ seconds, residentMiB: residentMiB(pid) })
    }
    return steps
  } finally {
    for (const socket of sockets) socket.destroy()
  }
}
