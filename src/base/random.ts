/**
 * A small seeded pseudorandom number generator (sfc32). Each component forks its own stream, so that an additional draw
 * in one component does not change the numbers in another.
 */

/** A deterministic stream of numbers: the same seed and sequence of calls produce the same values. */
export interface Random {
  /** Returns a number in [0, 1). */
  readonly next: () => number
  /** Returns an integer in [0, bound). */
  readonly below: (bound: number) => number
  /** Returns true with the given probability. */
  readonly chance: (probability: number) => boolean
  /** Returns an independent stream that depends only on the seed and the name. */
  readonly fork: (name: string) => Random
}

export function seededRandom(seed: string | number): Random {
  const text = String(seed)
  let a = hash(text, 0x9e3779b9)
  let b = hash(text, 0x243f6a88)
  let c = hash(text, 0xb7e15162)
  let counter = 1
  const next = (): number => {
    const sum = (((a + b) | 0) + counter) | 0
    counter = (counter + 1) | 0
    a = b ^ (b >>> 9)
    b = (c + (c << 3)) | 0
    c = (((c << 21) | (c >>> 11)) + sum) | 0
    return (sum >>> 0) / 4294967296
  }
  for (let round = 0; round < 12; round++) next()
  return {
    next,
    below: (bound) => Math.floor(next() * bound),
    chance: (probability) => next() < probability,
    fork: (name) => seededRandom(`${text}/${name}`),
  }
}

function hash(text: string, basis: number): number {
  let value = basis
  for (let index = 0; index < text.length; index++) {
    value = Math.imul(value ^ text.charCodeAt(index), 0x01000193)
    value = (value << 13) | (value >>> 19)
  }
  return value | 0
}
