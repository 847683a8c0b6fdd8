/**
 * Finds the warnings that are not log events of their own: those of the CLI, of API responses, of the configuration and
 * of Node.js, and the many reasons of a few SDK events. Each declares its kind in a comment above it.
 */
import { isWarningKind, type WarningKind } from './kinds.ts'

export interface SourceWarning {
  /** The path of its file. */
  readonly origin: string
  readonly kind: WarningKind
  readonly meaning: string
}

/** `// @warning KIND: Meaning.`, or `// @warning none: Why.` for a match that only passes a warning on, or is none. */
const declaration = /^\s*\/\/ @warning ([a-z-]+): (.+)$/

/** Code that emits a warning, or builds one for a response. */
const warningCode = [
  /\b(?:shell|ignored|this)\.warn\(|\bwarn\(command,/,
  /\.(?:warnAmbiguous|emitWarning|advise)\(/,
  /\bfunction \w+Warnings?\(/,
  /\bconst warnings = (?!new |.*Warnings\()/,
]

/** The CLI also prints facts and hints with `note`. A note with one of these words counts as a warning. */
const noteWords =
  /warn|problem|finding|gaps|effect|risk|los[est]|skip|ignor|omitted|discard|drop|lack|unreadable|stale|partial|wrong|twice|treated as|printed as/i

/** Returns the declared warnings of a source file, and a problem for each warning without a valid declaration. */
export function sourceWarnings(
  path: string,
  source: string,
): { readonly warnings: readonly SourceWarning[]; readonly problems: readonly string[] } {
  const lines = source.split('\n')
  const warnings: SourceWarning[] = []
  const problems: string[] = []
  for (const [index, line] of lines.entries()) {
    const [, kind, meaning = ''] = declaration.exec(line) ?? []
    if (kind !== undefined && isWarningKind(kind)) warnings.push({ origin: path, kind, meaning })
    else if (kind !== undefined && kind !== 'none')
      problems.push(`${path}:${index + 1} declares the unknown kind ${kind}`)
    if (!isWarning(path, lines, index)) continue
    if (!isDeclared(path, lines, index))
      problems.push(
        `${path}:${index + 1} warns. Write "// @warning KIND: Meaning." above it, with a kind from scripts/docs/warnings/kinds.ts`,
      )
  }
  return { warnings, problems }
}

function isWarning(path: string, lines: readonly string[], index: number): boolean {
  const line = lines[index] ?? ''
  if (/^\s*(?:\/\/|\/?\*)/.test(line)) return false
  if (warningCode.some((pattern) => pattern.test(line))) return true
  // A function that builds warnings has their declaration.
  // In a check of `doctor`, `note` builds a finding.
  if (
    !/\/cli\/(?!check-)/.test(path) ||
    !/\bnote\((?!\w+: )/.test(line) ||
    line.includes('Warnings(')
  )
    return false
  const callLength = line.endsWith('(')
    ? lines.slice(index).findIndex((one) => /^\s*\)/.test(one))
    : 0
  return noteWords.test(lines.slice(index, index + callLength + 1).join(' '))
}

/** A declaration precedes its statement or function, which may have a comment, a condition or a loop in between. */
function isDeclared(path: string, lines: readonly string[], index: number): boolean {
  for (let at = index - 1; at >= Math.max(0, index - 8); at--) {
    if (declaration.test(lines[at] ?? '')) return true
    if (lines[at] === '' || isWarning(path, lines, at)) return false
  }
  return false
}
