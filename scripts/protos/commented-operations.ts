/**
 * Loads the operations together with the doc comments of their source. The comments are attached while the modules
 * load, so they follow a field through spreads and shared constants exactly as the field itself does.
 */
import { registerHooks } from 'node:module'
import { parseAst } from 'rolldown/parseAst'
import { type Kind } from '../../src/protocol/core/api/shape.ts'
import { type Operation } from '../../src/protocol/core/api/operation.ts'

/** The first paragraph of a doc comment. Later paragraphs are for readers of the TypeScript source. */
export interface Commented {
  /** The comment of a field, or of an operation. */
  readonly comment?: string
  /** The comment of a constant that holds a shape. It describes the message, not a field of that type. */
  readonly shapeComment?: string
}

export type CommentedKind = Kind & Commented
export type CommentedOperation = Pick<Operation<never, never>, 'service' | 'method' | 'stream'> &
  Commented & { readonly request: CommentedKind; readonly response: CommentedKind }

/** The parts of an ESTree node that are read here. */
interface SyntaxNode {
  readonly type?: string
  readonly start: number
  readonly end: number
  readonly body?: readonly SyntaxNode[]
  readonly properties?: readonly SyntaxNode[]
  readonly declaration?: SyntaxNode | null
  readonly declarations?: readonly SyntaxNode[]
  readonly init?: SyntaxNode | null
  readonly value?: SyntaxNode
  readonly shorthand?: boolean
}

const attach = `
function withComment(value, comment, isConstant) {
  if (value?.is === undefined && value?.handledBy === undefined) return value
  return { ...value, [isConstant && value.is === 'shape' ? 'shapeComment' : 'comment']: comment }
}`

/** Must run before anything else imports the operations. */
export async function commentedOperations(): Promise<Readonly<Record<string, CommentedOperation>>> {
  const hooks = registerHooks({
    load(url, context, next) {
      const loaded = next(url, context)
      if (!url.includes('/core/api/') || url.endsWith('/shape.ts')) return loaded
      const { source = '' } = loaded
      const code = typeof source === 'string' ? source : new TextDecoder().decode(source)
      return { ...loaded, source: withCommentsAttached(code) }
    },
  })
  const { apis } = await import('../../src/protocol/core/api/apis.ts')
  hooks.deregister()
  return apis
}

/** Wraps the value of each commented property and top-level constant in a call of `withComment`. */
function withCommentsAttached(code: string): string {
  const insertions: { readonly at: number; readonly text: string }[] = []
  const wrap = (owner: SyntaxNode, value: SyntaxNode | null | undefined): void => {
    const comment = commentBefore(code, owner.start)
    if (comment === undefined || value === undefined || value === null) return
    const key = owner.shorthand === true ? `${code.slice(value.start, value.end)}: ` : ''
    insertions.push(
      { at: value.start, text: `${key}withComment(` },
      { at: value.end, text: `, ${JSON.stringify(comment)}, ${owner.type !== 'Property'})` },
    )
  }
  const visit = (part: unknown): void => {
    if (typeof part !== 'object' || part === null) return
    const { type, body = [], properties = [] } = part as SyntaxNode
    if (type === 'Program')
      for (const each of body) wrap(each, (each.declaration ?? each).declarations?.[0]?.init)
    if (type === 'ObjectExpression') for (const each of properties) wrap(each, each.value)
    for (const child of Object.values(part)) visit(child)
  }
  visit(parseAst(code, { lang: 'ts' }))
  const lastFirst = insertions.toSorted((a, b) => b.at - a.at)
  return (
    lastFirst.reduce((rest, { at, text }) => rest.slice(0, at) + text + rest.slice(at), code) +
    attach
  )
}

function commentBefore(code: string, position: number): string | undefined {
  const before = code.slice(0, position).trimEnd()
  if (!before.endsWith('*/')) return undefined
  const text = before.slice(before.lastIndexOf('/**') + 3, -2).replaceAll(/^ *\* ?/gm, '')
  return text.trim().split('\n\n')[0]?.replaceAll(/\s+/g, ' ')
}
