/** What Streams adds to the command line. */
import type { CliFeature } from '../../app/cli/cli-feature.ts'

export const streams: CliFeature = {
  commands: {
    streams: {
      group: 'pipelines',
      summary: 'Describe, reset or replay stream-processing applications',
      load: async () => import('./cli/streams.ts'),
    },
  },
  diagnose: async (client) => {
    const { probeTimeoutMs } = await import('../../app/doctor/gather-cluster.ts')
    const { checkStreams } = await import('./cli/check-streams.ts')
    return { findings: await checkStreams(client, probeTimeoutMs) }
  },
  onGroupDescribed: (shell, { type, group }) => {
    if (type === 'streams') shell.note(`To see its tasks: sluice streams describe ${group}`)
  },
  onPartitionsAdded: async (shell, client, topic) => {
    const { explainAddedPartitions } = await import('./cli/added-partitions.ts')
    // @warning requested: `topic alter --partitions` names the Streams applications that read the topic. One with state stops, which needs `--force`.
    for (const effect of await explainAddedPartitions(client, topic)) shell.note(effect)
  },
}
