/** The settings of the group coordinator. `core/config` defines their names and defaults. */

/** Each setting applies to all groups on a broker. */
export interface GroupSettings {
  readonly memberCountMax: number
  /** Limits on the session timeout that a member of a classic group may request. */
  readonly classicSessionTimeoutMinMs: number
  readonly classicSessionTimeoutMaxMs: number
  /** How long an empty classic group waits for more members before its first rebalance. */
  readonly initialRebalanceDelayMs: number
  /** How long the offsets of an empty group are kept. */
  readonly offsetsRetentionMs: number
  readonly offsetMetadataBytesMax: number
  readonly transactionTimeoutMsMax: number
}
