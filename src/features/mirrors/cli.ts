/** What mirrors add to the command line. */
import type { Command } from 'commander'
import type { MigrateOptions } from './cli/doctor-migrate.ts'
import type { CliFeature } from '../../app/cli/cli-feature.ts'
import { collect } from '../../app/cli/shell.ts'

export const mirrors: CliFeature = {
  commands: {
    mirror: {
      group: 'copies',
      summary: 'Mirror topics from a Kafka cluster, preserving offsets',
      load: async () => import('./cli/mirror.ts'),
    },
  },
  extendDoctor: (doctor) => {
    doctor
      .command('migrate')
      .description('Check a Kafka cluster for anything that would not work or not migrate')
      .option('--from <host:port,…>', 'bootstrap brokers of the source cluster')
      .option(
        '--from-config <file>',
        'Kafka client properties for the source cluster (repeatable)',
        collect,
      )
      .option('--topics <pattern>', 'topics to mirror', '.*')
      .option('--except <pattern>', 'topics to exclude')
      .action(async (options: MigrateOptions, command: Command) =>
        (await import('./cli/doctor-migrate.ts')).migrate(options, command),
      )
  },
}
