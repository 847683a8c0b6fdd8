/** Finds the lowest of a list of numbers in constant time, and changes one in logarithmic time. The lower index wins a tie. */
export class Tournament {
  readonly #values: Float64Array
  /** A binary tree with its root at 1. Each node has the index of the lowest value below it. */
  readonly #winners: Int32Array

  /** All values begin as Infinity. */
  constructor(count: number) {
    let width = 1
    while (width < count) width *= 2
    this.#values = new Float64Array(width).fill(Infinity)
    const winners = new Int32Array(2 * width)
    for (let node = 2 * width - 1; node > 0; node--)
      winners[node] = node >= width ? node - width : (winners[2 * node] ?? 0)
    this.#winners = winners
  }

  get lowestIndex(): number {
    return this.#winners[1] ?? 0
  }

  set(index: number, value: number): void {
    const values = this.#values
    const winners = this.#winners
    values[index] = value
    for (let node = (values.length + index) >> 1; node > 0; node >>= 1) {
      const left = winners[2 * node] ?? 0
      const right = winners[2 * node + 1] ?? 0
      winners[node] = (values[right] ?? 0) < (values[left] ?? 0) ? right : left
    }
  }
}
