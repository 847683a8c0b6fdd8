/** The port for randomness, which the simulator replaces with a seeded generator. */

export interface Entropy {
  /** A number in [0, 1), for jitter and tie-breaks. */
  readonly random: () => number
  /** Returns 16 random bytes as a 22-character base64url ID. */
  readonly uuid: () => string
}
