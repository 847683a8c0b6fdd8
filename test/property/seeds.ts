/** Parses a list of seeds such as `1-9,16`, or `fresh:500` for that many random ones. */
import { randomInt } from 'node:crypto'

export function seedsOf(text: string): readonly number[] {
  const freshCount = /^fresh:(\d+)$/.exec(text)?.[1]
  if (freshCount !== undefined)
    return Array.from({ length: Number(freshCount) }, () => randomInt(2 ** 32))
  return text.split(',').flatMap((range) => {
    const [first = 1, last = first] = range.split('-').map(Number)
    return Array.from({ length: last - first + 1 }, (_, at) => first + at)
  })
}
