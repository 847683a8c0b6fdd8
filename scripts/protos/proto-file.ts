/** Reads and edits the text of a .proto file of `sluice.v1`, whose definitions are all at the top level. */

/** A field of a message. */
export interface ProtoField {
  /** In camel case, as in the shapes. */
  readonly name: string
  readonly number: number
  /** The type of the value, or of each item. */
  readonly type: string
  readonly isCollection: boolean
  /** The field's comment and declaration. */
  readonly text: string
  readonly declaration: string
}

const lineLengthMax = 116
const fieldPattern = /(?:^ +\/\/.*\n)*^ +((repeated |optional )?(\w+|map<.*>) (\w+) = (\d+);)\n/gm

export class ProtoFile {
  #text: string

  constructor(text: string) {
    this.#text = text
  }

  get text(): string {
    return this.#text
  }

  /** Returns the lines between the braces of a message, enum or service, or undefined if the file lacks it. */
  bodyOf(name: string): string | undefined {
    const found = definitionPattern(name).exec(this.#text)
    return found === null ? undefined : (found[2] ?? '')
  }

  setBody(name: string, body: string): void {
    this.#text = this.#text.replace(definitionPattern(name), (_, head: string) =>
      definition(head, body),
    )
  }

  addMessage(name: string, comment: string, body = ''): void {
    this.#text += `\n${commentLines(comment, '')}${definition(`message ${name}`, body)}`
  }
}

function definitionPattern(name: string): RegExp {
  return new RegExp(`^((?:message|enum|service) ${name}) \\{(?:\\n([^]*?)^)??\\}\\n`, 'm')
}

function definition(head: string, body: string): string {
  return body === '' ? `${head} {}\n` : `${head} {\n${body}}\n`
}

export function fieldsIn(body: string): readonly ProtoField[] {
  return Array.from(body.matchAll(fieldPattern), (match) => {
    const [text, declaration = '', label, type = '', name = '', number] = match
    return {
      name: name.replaceAll(/_(.)/g, (_, first: string) => first.toUpperCase()),
      number: Number(number),
      type,
      isCollection: label === 'repeated ' || type.startsWith('map<'),
      text,
      declaration,
    }
  })
}

/** Returns the number after all that a message or an enum uses or has reserved. */
export function nextNumberIn(body: string): number {
  const statements = body.replaceAll(/\/\/.*|".*"/g, '')
  return Math.max(0, ...(statements.match(/\b\d+\b/g) ?? []).map(Number)) + 1
}

/** Returns a member of a definition with its comment. */
export function member(comment: string, declaration: string, indent = '  '): string {
  return `${commentLines(comment, indent)}${indent}${declaration}\n`
}

function commentLines(comment: string, indent: string): string {
  const line = new RegExp(`\\S.{0,${lineLengthMax - indent.length - 4}}(?= |$)|\\S+`, 'g')
  return (comment.match(line) ?? []).map((text) => `${indent}// ${text}\n`).join('')
}

export function snakeCase(name: string): string {
  return name.replaceAll(/(?<=[a-z\d])[A-Z]/g, '_$&').toLowerCase()
}

export function pascalCase(name: string): string {
  return name.replaceAll(/(?:^|-)([a-z])/g, (_, first: string) => first.toUpperCase())
}
