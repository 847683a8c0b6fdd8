/** An entry of the list of accepted differences. */

export interface AcceptedDifference {
  /** What Kafka and Sluice each do. */
  readonly difference: string
  readonly reason: string
  readonly consequence: string
  /** Each matches `API input field: Kafka's value -> Sluice's value`, and must occur in a campaign. */
  readonly signatures: readonly [RegExp, ...RegExp[]]
}
