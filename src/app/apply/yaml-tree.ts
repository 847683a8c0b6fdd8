/** Parses YAML into a tree with line numbers. Scalars stay strings, so `no`, `007` and large integers are not converted. */
import type * as Yaml from 'yaml'
import { noBreakSpaceHint } from '../../base/no-break-space.ts'
import { CommandError } from '../operations/failure.ts'

/** For all files together. Counts an alias as the size of its target. */
const nodeCountMax = 500_000
const depthMax = 16

export interface SourceFile {
  /** The path, or `stdin`. */
  readonly name: string
  readonly text: string
}

export interface Line {
  readonly file: SourceFile
  readonly number: number
}

/** `value` is undefined for YAML's null. A value in a mapping has the line of its key. */
export interface Tree {
  readonly line: Line
  readonly value: string | undefined | Tree[] | Map<string, Tree>
}

/** For example, `3 of a.yaml`. */
export function lineText({ file, number }: Line): string {
  return file.name === '' ? `${number}` : `${number} of ${file.name}`
}

/** A usage error about one line of a file. */
export function lineError(line: Line, message: string): CommandError {
  const hint = noBreakSpaceHint(line.file.text, line.file.name) ?? ''
  return new CommandError('USAGE', `${hint} Line ${lineText(line)}: ${message}`.trim())
}

/** Returns the documents of all files. An empty file is rejected, because a failed command or download leaves one. */
export async function parseDocuments(files: readonly SourceFile[]): Promise<readonly Tree[]> {
  const yaml = await import('yaml')
  const nodes = { count: 0 }
  return files.flatMap((file) => {
    const lineCounter = new yaml.LineCounter()
    const lineAt = (offset: number): Line => ({ file, number: lineCounter.linePos(offset).line })
    // Pretty errors quote the source, which may hold a password. The library's duplicate check is quadratic.
    const options = {
      schema: 'failsafe',
      uniqueKeys: false,
      prettyErrors: false,
      lineCounter,
    } as const
    const documents = yaml.parseAllDocuments(file.text.replaceAll(/\r\n?/g, '\n'), options)
    const builder = new TreeBuilder(yaml, lineAt, nodes)
    const trees = [...documents]
      .map(({ errors: [error], contents }) => {
        if (error === undefined) return builder.build(contents, 0)
        throw lineError(lineAt(error.pos[0]), `invalid YAML: ${error.message}`)
      })
      .filter(({ value }) => value !== undefined)
    if (trees.length === 0) throw lineError({ file, number: 1 }, 'the file is empty.')
    return trees
  })
}

class TreeBuilder {
  readonly #yaml: typeof Yaml
  readonly #lineAt: (offset: number) => Line
  readonly #anchors = new Map<string, { readonly tree: Tree; readonly count: number }>()
  readonly #nodes: { count: number }

  constructor(yaml: typeof Yaml, lineAt: (offset: number) => Line, nodes: { count: number }) {
    this.#yaml = yaml
    this.#lineAt = lineAt
    this.#nodes = nodes
  }

  build(node: unknown, depth: number): Tree {
    if (!this.#yaml.isNode(node)) return { line: this.#lineAt(0), value: undefined }
    const line = this.#lineAt(node.range?.[0] ?? 0)
    const before = this.#nodes.count
    const target = this.#yaml.isAlias(node) ? this.#anchors.get(node.source) : undefined
    this.#nodes.count += target?.count ?? 1
    if (this.#nodes.count > nodeCountMax)
      throw lineError(line, `the input has more than ${nodeCountMax} values, counting aliases.`)
    if (depth > depthMax) throw lineError(line, `values are nested more than ${depthMax} deep.`)
    if (target !== undefined) return { ...target.tree, line }
    if (this.#yaml.isAlias(node))
      throw lineError(line, 'this alias has no anchor above it. Quote a value that starts with *.')
    if (node.tag !== undefined && node.tag !== 'tag:yaml.org,2002:str')
      throw lineError(line, 'YAML tags are not supported. Quote a value that starts with !.')
    const tree = { line, value: this.#valueOf(node, depth + 1) }
    if (node.anchor !== undefined)
      this.#anchors.set(node.anchor, { tree, count: this.#nodes.count - before })
    return tree
  }

  #valueOf(node: Yaml.Scalar | Yaml.YAMLMap | Yaml.YAMLSeq, depth: number): Tree['value'] {
    if (this.#yaml.isSeq(node)) return node.items.map((item) => this.build(item, depth))
    if (this.#yaml.isScalar(node)) {
      const text = String(node.value)
      // YAML trims only spaces and tabs, so this would silently name another user, group or resource.
      if (node.type === 'PLAIN' && text !== text.trim())
        throw lineError(
          this.#lineAt(node.range?.[0] ?? 0),
          'a key or value starts or ends with an invisible character. Remove it, or add quotes.',
        )
      return node.type === 'PLAIN' && /^(~|null|Null|NULL|)$/.test(text) ? undefined : text
    }
    const entries = new Map<string, Tree>()
    for (const item of node.items) {
      const { line, value: key } = this.build(item.key, depth)
      if (typeof key !== 'string') throw lineError(line, 'a key must be a string. Quote it.')
      if (entries.has(key)) throw lineError(line, `duplicate key ${key}.`)
      entries.set(key, { line, value: this.build(item.value, depth).value })
    }
    const merged = entries.get('<<')
    if (merged === undefined) return entries
    entries.delete('<<')
    if (!(merged.value instanceof Map)) throw lineError(merged.line, '<< takes one mapping.')
    return new Map([...merged.value, ...entries])
  }
}
