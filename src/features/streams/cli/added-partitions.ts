/** Explains what added partitions mean for the Streams applications that read a topic, for `sluice topic alter`. */
import { commandLine } from '../../../base/command-line.ts'
import { readGroupFacts } from '../../../client/admin/ownership-facts.ts'
import { SluiceError } from '../../../client/errors.ts'
import { listApplications } from '../client/plan/app-status.ts'
import { type Client } from '../../../app/sdk/client.ts'

const timeoutMs = 2000

/** Returns a sentence for each application that reads the topic. Groups that cannot be listed or described are omitted. */
export async function explainAddedPartitions(
  client: Client,
  topic: string,
): Promise<readonly string[]> {
  const cluster = client.connection()
  try {
    const applications = await listApplications(client.admin, timeoutMs)
    const atMs = cluster.ports.clock.nowMs() + timeoutMs
    return (await readGroupFacts(cluster, applications, { atMs })).flatMap(({ id, topology }) => {
      const readers = (topology?.subtopologies ?? []).filter(({ sourceTopics }) =>
        sourceTopics.includes(topic),
      )
      if (readers.length === 0) return []
      return readers.some(({ changelogTopics }) => changelogTopics.length > 0)
        ? `Streams application ${id} keeps state for each partition of ${topic}, so it stops. To rebuild its state: ${commandLine('streams reset', [id])}`
        : `Streams application ${id} reads ${topic}, and starts tasks for the new partitions.`
    })
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    return [`The Streams applications that read ${topic} could not be listed: ${cause.message}`]
  }
}
