/** The settings of the group coordinator. `config` defines their names and defaults. */
import { type Settings } from '../../../../config/settings.ts'

/** Each setting applies to all groups on a broker. */
export interface GroupSettings {
  readonly memberCountMax: number
  /** Limits on the session timeout that a member of a classic group may request. */
  readonly classicSessionTimeoutMinMs: number
  readonly classicSessionTimeoutMaxMs: number
  /** How long an empty classic group waits for more members before its first rebalance. */
  readonly initialRebalanceDelayMs: number
  /** How long the offsets of an empty group are kept. `Infinity` by default. */
  readonly offsetsRetentionMs: number
  readonly offsetMetadataBytesMax: number
  readonly transactionTimeoutMsMax: number
}

export function groupSettingsOf(settings: Settings): GroupSettings {
  const retentionMinutes = settings['offsets.retention.minutes']
  return {
    memberCountMax: settings['group.max.size'],
    classicSessionTimeoutMinMs: settings['group.min.session.timeout.ms'],
    classicSessionTimeoutMaxMs: settings['group.max.session.timeout.ms'],
    initialRebalanceDelayMs: settings['group.initial.rebalance.delay.ms'],
    offsetsRetentionMs: retentionMinutes === -1 ? Infinity : retentionMinutes * 60_000,
    offsetMetadataBytesMax: settings['offset.metadata.max.bytes'],
    transactionTimeoutMsMax: settings['transaction.max.timeout.ms'],
  }
}
