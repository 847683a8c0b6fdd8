/** The tokenizer for .proto text, following the Protocol Buffers "Language Specification". */
import { formatPosition, quoted, SchemaError } from '../../../../base/step-budget.ts'

const skipped = /\s+|\/\/[^\n]*|\/\*[^]*?\*\//y
const token =
  /[A-Za-z_]\w*|(?:0[xX][\da-fA-F]+|(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)|[{}()[\]<>=;,.:+-]|\/(?!\*)/y

export class Tokens {
  readonly #text: string
  readonly #isNew: boolean
  #at = 0
  /** The lookahead token. Undefined at the end of the input. */
  #next: string | undefined = ''

  /** `isNew` is false for a stored schema, which must stay readable. */
  constructor(text: string, isNew: boolean) {
    this.#isNew = isNew
    this.#text = text
    this.#advance()
  }

  peek(): string | undefined {
    return this.#next
  }

  take(): string {
    const word = this.#next
    if (word === undefined) throw this.expected('a token')
    this.#advance()
    return word
  }

  /** Consumes the next token if it equals `word`. */
  accept(word: string): boolean {
    if (this.#next !== word) return false
    this.#advance()
    return true
  }

  expect(word: string): void {
    if (!this.accept(word)) throw this.expected(word)
  }

  name(): string {
    if (!/^[A-Za-z_]/.test(this.#next ?? '')) throw this.expected('a name')
    return this.take()
  }

  /** Reads a dotted name, which can start with a dot. */
  path(): string {
    let path = this.accept('.') ? `.${this.name()}` : this.name()
    while (this.accept('.')) path += `.${this.name()}`
    return path
  }

  /** Reads a string literal and keeps its escapes. Adjacent literals are concatenated. */
  string(): string {
    if (!this.isString()) throw this.expected('a quoted string')
    let text = ''
    while (this.isString()) text += this.take().slice(1, -1)
    return text.replaceAll(/\\.|"/g, (found) => (found === '"' ? '\\"' : found))
  }

  isString(): boolean {
    return /^["']/.test(this.#next ?? '')
  }

  integer(): number {
    const sign = this.accept('-') ? -1 : 1
    if (!/^(0[xX][\da-fA-F]+|\d+)$/.test(this.#next ?? '')) throw this.expected('an integer')
    const word = this.take()
    return sign * (/^0\d/.test(word) ? parseInt(word, 8) : Number(word))
  }

  /** Reads all tokens up to the end of the statement: a semicolon, or the brace that closes its block. */
  statement(): string {
    const words: string[] = []
    for (let depth = 0; ;) {
      const word = this.take()
      words.push(word)
      if (word === '{') depth += 1
      if (word === '}') depth -= 1
      if (depth <= 0 && (word === ';' || word === '}')) return words.join(' ')
    }
  }

  expected(what: string): SchemaError {
    const found = this.#next === undefined ? 'the end of the input' : quoted(this.#next)
    return this.error(`expected ${what}, but found ${found}`)
  }

  error(reason: string): SchemaError {
    return new SchemaError(`at ${formatPosition(this.#text, this.#at)}: ${reason}`)
  }

  #advance(): void {
    const text = this.#text
    this.#at += this.#next?.length ?? 0
    for (skipped.lastIndex = this.#at; skipped.test(text);) {
      if (this.#isNew && text.startsWith('//', this.#at)) this.#checkLineComment(skipped.lastIndex)
      this.#at = skipped.lastIndex
    }
    const first = text[this.#at]
    token.lastIndex = this.#at
    this.#next = first === '"' || first === "'" ? this.#quotedAt(first) : token.exec(text)?.[0]
    if (first !== undefined && this.#next === undefined)
      throw this.error(
        `found ${quoted(text.slice(this.#at, this.#at + 20))}, which is not valid Protobuf`,
      )
  }

  /** As in protoc, only a line feed ends a comment. In a file with CR line endings it would hide all that follows. */
  #checkLineComment(end: number): void {
    const comment = this.#text.slice(this.#at, end).trimEnd()
    if (comment.includes('\r') && this.#text.slice(end).trimStart() === '')
      throw this.error(
        'this // comment hides the rest of the file, whose lines end in a carriage return only: save the file with LF or CRLF line endings',
      )
  }

  #quotedAt(quote: string): string | undefined {
    const text = this.#text
    for (let end = this.#at + 1; end < text.length && text[end] !== '\n'; end++) {
      if (text[end] === quote) return text.slice(this.#at, end + 1)
      if (text[end] === '\\') end += 1
    }
    return undefined
  }
}
