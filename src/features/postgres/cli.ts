/** What PostgreSQL adds to the command line. */
import type { CliFeature } from '../../app/cli/cli-feature.ts'

export const postgres: CliFeature = {
  commands: {
    connector: {
      group: 'pipelines',
      summary: 'Move data between PostgreSQL tables and topics',
      load: async () => import('./cli/connector.ts'),
    },
  },
  diagnose: async (client) => {
    const { probeTimeoutMs } = await import('../../app/doctor/gather-cluster.ts')
    const { checkConnectors } = await import('./admin/check-connectors.ts')
    return { findings: await checkConnectors(client, probeTimeoutMs) }
  },
}
