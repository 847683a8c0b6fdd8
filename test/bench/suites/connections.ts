/**
 * What connections cost a broker, beside Kafka's: the time until each has its first answer, and the memory while they do
 * nothing. They are opened in two steps, so that a cost shows that grows faster than their number.
 */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type KafkaServer } from '../kafka/java.ts'
import { residentMiB } from '../proc.ts'
import { startRivals } from '../rivals.ts'
import { type Suite } from '../row.ts'
import { rowOf } from '../turns.ts'

/** Fewer than Kafka lets wait at its port (`socket.listen.backlog.size`), so that none has to try again. */
const atOnce = 40
/** ApiVersions 0 without a client id, the first request of a Kafka client: key 18, version 0, correlation id 1. */
const apiVersions = Buffer.from([0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff])

/** A broker with so many connections, and how long it took since the first. */
interface Connected {
  readonly seconds: number
  readonly residentMiB: number
}

export const connections: Suite = async ({ isQuick }) => {
  const counts = isQuick ? [200, 1000] : [2000, 10_000]
  await using rivals = await startRivals(1)
  const ours = await connectAll(rivals.ours, counts)
  const theirs = await connectAll(rivals.theirs, counts)
  return counts.flatMap((count, step) => {
    const row = (name: string, unit: string, figure: keyof Connected): ReturnType<typeof rowOf> =>
      rowOf({ name, unit, goal: 1, isLessBetter: true }, [
        { ours: ours[step]?.[figure] ?? Number.NaN, theirs: theirs[step]?.[figure] ?? Number.NaN },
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
): Promise<readonly Connected[]> {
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
  const steps: Connected[] = []
  const startedAtMs = performance.now()
  try {
    for (const count of counts) {
      await Promise.all(Array.from({ length: atOnce }, async () => openUpTo(count)))
      const seconds = (performance.now() - startedAtMs) / 1000
      steps.push({ seconds, residentMiB: residentMiB(pid) })
    }
    return steps
  } finally {
    for (const socket of sockets) socket.destroy()
  }
}
