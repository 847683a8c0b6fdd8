/** What tables add to the command line. */
import type { CliFeature } from '../../app/cli/cli-feature.ts'

export const tables: CliFeature = {
  commands: {
    table: {
      group: 'pipelines',
      summary: 'Inspect and manage the Iceberg tables of topics',
      load: async () => import('./cli/table.ts'),
    },
  },
  diagnose: async ({ admin }, shell) => {
    const { probeTimeoutMs } = await import('../../app/doctor/gather-cluster.ts')
    const { diagnoseTables } = await import('./cli/check-tables.ts')
    return diagnoseTables(admin, shell.options.timeoutMs ?? 2 * probeTimeoutMs)
  },
  onRecordsDeleted: async (shell, client, name) => {
    // The note must not fail or delay a deletion that has succeeded.
    const listed = await client.admin.tables.list({ timeoutMs: 2000 }).catch(() => [])
    if (listed.some((table) => table.name === name))
      shell.note(
        `The Iceberg table ${name} keeps the rows of these records. To remove them, see: sluice table erase --help`,
      )
  },
}
