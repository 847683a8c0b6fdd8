/**
 * The record search language: a list of terms that must all match. It has no regular expressions or loops, so a term
 * costs at most one pass over the record. A key or value with a registered schema is searched as its decoded JSON.
 *
 *     tea  "green tea"     substring of the key, the value or a header, ignoring case
 *     key:an   key=ann     a field contains or equals the operand; also !=, <, <=, >, >=
 *     value.order.total>9  a path in a JSON key or value; an array matches by any element, or by index
 *     header.trace=x1      a header by name; header:x1 searches all headers
 *     is:json              the type of the value; also is:schema, is:text, is:binary and is:tombstone
 *     -key=ann             negates any term
 */
import { type Outcome, reject } from '../../core/api/error-code.ts'
import { type RecordView } from '../../core/record/batch-reader.ts'
import { type FilterEvidence, observe } from './filter-hints.ts'
import { folded, type SchemaDecode, SearchedField } from './searched-field.ts'

type Operator = ':' | '=' | '<' | '<=' | '>' | '>='

/** A parsed search term. It is plain data, so that it can be sent to a worker thread. */
export interface Term {
  /** The term as it was written. */
  readonly source: string
  readonly isNegated: boolean
  readonly field: 'any' | 'key' | 'value' | 'header' | 'is'
  /** The part after the field name's first dot, or '' for the entire field. */
  readonly path: string
  readonly operator: Operator
  readonly operand: string
}

type SearchedRecord = Pick<RecordView, 'key' | 'value' | 'headers'>

const termCountMax = 16
const lengthMax = 2000
const valueTypes = ['json', 'text', 'binary', 'tombstone', 'schema']
const termPattern =
  /\s*(-(?=\S))?(?:(key|value|header|is)(?:\.([^\s:=!<>"]+))?(==|!=|<=|>=|[:=<>]))?(?:"((?:[^"\\]|\\.)*)"(?=\s|$)|(\S*))\s*/y

/** Parses a search string. An empty string has no terms. */
export function parseFilter(text: string): Outcome<readonly Term[]> {
  if (text.length > lengthMax) return invalid(`A search can have at most ${lengthMax} characters.`)
  const terms: Term[] = []
  const trimmed = text.trim()
  for (let at = 0; at < trimmed.length; at = termPattern.lastIndex) {
    termPattern.lastIndex = at
    const [source = '', minus, field = 'any', path = '', operator = ':', quoted, bare = ''] =
      termPattern.exec(trimmed) ?? []
    const operand = quoted?.replaceAll(/\\(["\\])/g, '$1') ?? bare
    if (quoted === undefined && (bare === '' || /^"[^"]*$/.test(bare)))
      return invalid(
        `${source.trim()} is incomplete: put a word or "some words" directly after the operator.`,
      )
    if (field === 'any' && quoted === undefined && /^(?:[=:<>]|[!<>=]=)$/.test(bare))
      return invalid(
        `Write ${bare} without spaces around it, as in value.total>100. To search for the operator itself, quote it.`,
      )
    if (field === 'is' && !valueTypes.includes(operand))
      return invalid(`is: takes ${valueTypes.join(', ')}, not ${operand}.`)
    const isNegated = (minus !== undefined) !== (operator === '!=')
    terms.push({
      source: source.trim(),
      isNegated,
      field,
      path: field === 'header' ? path : path.replaceAll(/\[(\d+)\]/g, '.$1'),
      operator: operator.replace(/^[!=]=/, '='),
      operand,
    } as Term)
  }
  if (terms.length > termCountMax)
    return invalid(`A search can have at most ${termCountMax} terms.`)
  return { ok: true, value: terms }
}

/** Returns true if the record matches all terms. Adds what it sees of the record to `evidence`. */
export function matches(
  terms: readonly Term[],
  record: SearchedRecord,
  { decode, evidence }: { readonly decode?: SchemaDecode; readonly evidence?: FilterEvidence } = {},
): boolean {
  if (terms.length === 0) return true
  const key = new SearchedField(record.key(), decode)
  const value = new SearchedField(record.value(), decode)
  const headers = (name: string): readonly SearchedField[] =>
    record
      .headers()
      .flatMap((header) =>
        name === '' || header.name === name ? new SearchedField(header.value) : [],
      )
  const matchesTerm = (term: Term): boolean => {
    const { field, path, operator, operand } = term
    const matchesField = (candidate: SearchedField): boolean =>
      operator === ':' ? candidate.contains(operand) : compares(term, candidate.text())
    if (field === 'is') return value.is(operand)
    if (field === 'any')
      return matchesField(key) || matchesField(value) || headers('').some(matchesField)
    if (field === 'header') return headers(path).some(matchesField)
    const target = field === 'key' ? key : value
    return path === '' ? matchesField(target) : matchesJsonPath(term, target)
  }
  const isMatch = terms.every((term) => matchesTerm(term) !== term.isNegated)
  if (evidence === undefined || evidence.hasMatch) return isMatch
  evidence.hasMatch = isMatch
  observe(evidence, terms, { key, value, hasHeader: (name) => headers(name).length > 0 })
  return isMatch
}

function matchesJsonPath(term: Term, field: SearchedField): boolean {
  return field.valuesAt(term.path).some((each) => {
    if (typeof each === 'object' && each !== null) return false
    if (typeof each !== 'number' || term.operator !== '=') return compares(term, String(each))
    // IDs beyond 2^53 that differ only in their last digits parse to the same number, so the digits must also appear in
    // the source.
    const isExact =
      Math.abs(each) <= Number.MAX_SAFE_INTEGER || field.source()?.includes(term.operand) === true
    return each === numberOf(term.operand) && isExact
  })
}

/**
 * Compares numerically if the operand is a number. Other strings, such as ISO 8601 times, are compared
 * lexicographically.
 */
function compares({ operator, operand }: Term, text: string | undefined): boolean {
  if (text === undefined) return false
  if (operator === ':') return folded(text).includes(folded(operand))
  if (operator === '=') return text.normalize() === operand.normalize()
  const threshold = numberOf(operand)
  const order = Number.isNaN(threshold)
    ? Number(text > operand) - Number(text < operand)
    : numberOf(text) - threshold
  return (
    (operator.startsWith('<') ? order < 0 : order > 0) || (operator.endsWith('=') && order === 0)
  )
}

function numberOf(text: string): number {
  return text.trim() === '' ? NaN : Number(text)
}

function invalid(message: string): Outcome<never> {
  return reject('INVALID_REQUEST', message)
}
