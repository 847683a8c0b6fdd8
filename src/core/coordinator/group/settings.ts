/** The settings that decisions about groups depend on; `core/config` has their names and defaults. */

/** One value of each setting holds for all groups of a broker. */
export interface GroupSettings {
  /** How often members of consumer groups are told to report. */
  readonly heartbeatIntervalMs: number
  readonly memberCountMax: number
  /** Bounds of what members of classic groups may ask for. */
  readonly classicSessionTimeoutMinMs: number
  readonly classicSessionTimeoutMaxMs: number
  /** How long the first member of a classic group waits for others before partitions are shared out. */
  readonly initialRebalanceDelayMs: number
  /** How long the offsets of an empty group are kept. */
  readonly offsetsRetentionMs: number
  readonly offsetMetadataBytesMax: number
  readonly transactionTimeoutMsMax: number
}
