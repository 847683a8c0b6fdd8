/**
 * Inspects the lines that `sluice produce` sends byte for byte, and warns of likely mistakes: a legacy encoding, blank
 * lines, or JSON that spans several lines. Records are never altered, because each of these may be intended.
 */
import { isUtf8 } from 'node:buffer'

/** The number of matching lines, and the line number of the first. */
interface LineCount {
  count: number
  first: number
}

const [openBrace, openBracket, closeBrace, closeBracket] = [0x7b, 0x5b, 0x7d, 0x5d]
const comma = 0x2c
const carriageReturn = 0x0d

/** Collects statistics over all input lines. */
export class LineInspector {
  #lineCount = 0
  #objectCount = 0
  #hasInnerCr = false
  readonly #notUtf8: LineCount = { count: 0, first: 0 }
  readonly #blank: LineCount = { count: 0, first: 0 }
  readonly #notObject: LineCount = { count: 0, first: 0 }
  readonly #partialJson: LineCount = { count: 0, first: 0 }

  /** Inspects the value of the next line. */
  inspect(value: Uint8Array): void {
    this.#lineCount += 1
    if (this.#lineCount === 1) this.#hasInnerCr = value.includes(carriageReturn)
    if (!isUtf8(value)) this.#count(this.#notUtf8)
    const [start, end] = trimmedRange(value)
    const [first, last] = [value[start], value[end - 1]]
    if (first === undefined) this.#count(this.#blank)
    else if (first === openBrace && last === closeBrace && !endsInComma(value, end - 1))
      this.#objectCount += 1
    else {
      this.#count(this.#notObject)
      const isOpen = first === openBrace || first === openBracket
      if (isOpen && last !== closeBrace && last !== closeBracket) this.#count(this.#partialJson)
    }
  }

  /** The warnings to print, most important first. */
  warnings(): readonly string[] {
    if (this.#lineCount === 1 && this.#hasInnerCr)
      return ['The input has carriage returns but no line feed, so it was sent as one record.']
    const warnings: string[] = []
    if (this.#notUtf8.count > 0)
      warnings.push(
        `Not UTF-8, and stored byte for byte: ${lines(this.#notUtf8)}. If this is text, name its --encoding.`,
      )
    if (this.#partialJson.count > 0)
      warnings.push(
        `JSON that continues on the next line: ${lines(this.#partialJson)}. Each line is a record; use jq -c . to put each document on one line.`,
      )
    else if (this.#objectCount > 0 && this.#notObject.count > 0)
      warnings.push(`Not JSON objects, unlike the other lines: ${lines(this.#notObject)}.`)
    if (this.#blank.count > 0)
      warnings.push(`Blank lines were sent as records: ${lines(this.#blank)}.`)
    return warnings
  }

  #count(seen: LineCount): void {
    if (seen.count === 0) seen.first = this.#lineCount
    seen.count += 1
  }
}

function lines({ count, first }: LineCount): string {
  return count === 1 ? `line ${first}` : `line ${first} and ${count - 1} more`
}

/** The start and end of the line without its surrounding whitespace. */
function trimmedRange(bytes: Uint8Array): readonly [number, number] {
  let start = 0
  let end = bytes.length
  while (start < end && isSpace(bytes[start])) start += 1
  while (end > start && isSpace(bytes[end - 1])) end -= 1
  return [start, end]
}

function endsInComma(bytes: Uint8Array, end: number): boolean {
  let at = end - 1
  while (at >= 0 && isSpace(bytes[at])) at -= 1
  return bytes[at] === comma
}

function isSpace(byte: number | undefined): boolean {
  return byte === 0x20 || byte === 0x09 || byte === carriageReturn
}
