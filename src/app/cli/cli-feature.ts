/**
 * What a feature adds to the command line. Every command loads the list of features, so a feature's `cli.ts` imports
 * its code only when that is called.
 */
import type { Command } from 'commander'
import type { GroupDetail } from '../../client/admin/group-admin.ts'
import type { Finding } from '../doctor/finding.ts'
import type { Client } from '../sdk/client.ts'
import type { MemberOptions } from './records/consume-group.ts'
import type { Shell } from './shell.ts'

export interface CliFeature {
  /** By name. */
  readonly commands: Readonly<Record<string, CommandEntry>>
  /** Its checks for `sluice doctor`. */
  readonly diagnose?: (client: Client, shell: Shell) => Promise<Diagnosis>
  /** Adds subcommands to `sluice doctor`. */
  readonly extendDoctor?: (doctor: Command) => void
  /** Runs `sluice consume --share`. */
  readonly consumeShared?: (topic: string, options: MemberOptions, shell: Shell) => Promise<void>
  /** These three print notes after a command of the core has succeeded. */
  readonly onGroupDescribed?: (shell: Shell, group: GroupDetail) => Promise<void> | undefined
  readonly onPartitionsAdded?: (shell: Shell, client: Client, topic: string) => Promise<void>
  readonly onRecordsDeleted?: (shell: Shell, client: Client, topic: string) => Promise<void>
}

export interface Diagnosis {
  readonly findings: readonly Finding[]
  /** Names a check of the brokers' reports whose success these findings put in doubt, so that it is not shown. */
  readonly doubtedCheck?: string
}

/** The exports of a command's module. */
interface CommandModule {
  readonly addCommand: (program: Command) => void
}

/** The headings of `sluice --help` and of the CLI reference, everyday tasks first. */
export const commandGroups = {
  local: 'Get started',
  records: 'Topics and records',
  jobs: 'Job queues',
  pipelines: 'Streams, schemas and connectors',
  diagnosis: 'Monitor and diagnose',
  configuration: 'Configure',
  security: 'Security',
  copies: 'Back up and migrate',
  maintenance: 'Run and maintain nodes',
} as const

export interface CommandEntry {
  readonly group: keyof typeof commandGroups
  readonly summary: string
  readonly load: () => Promise<CommandModule>
}
