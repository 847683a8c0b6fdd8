/**
 * Explains why a search found nothing: a term names a field that no searched record has, or uses the syntax of another
 * search language and was therefore searched as text.
 */
import { nearestWord } from '../../../base/nearest.ts'
import { type SearchedField } from './searched-field.ts'

/** What a search has seen of the records. It is plain data, so that a worker thread can continue it. */
export interface FilterEvidence {
  hasRecords: boolean
  hasMatch: boolean
  /** The sources of the path terms whose field a record had, and of the text terms that name one of its headers. */
  readonly resolved: Set<string>
  /** Some of the paths in the first records, such as `value.customer.name`. */
  readonly paths: Set<string>
  sampledCount: number
}

/** The parts of a search term that a hint needs. */
interface HintedTerm {
  readonly source: string
  readonly field: string
  readonly path: string
}

export interface FilterHint {
  readonly term: string
  readonly message: string
}

const sampledCountMax = 20
const pathCountMax = 200
const pathLengthMax = 200
const listedCountMax = 8
/** A comparison that lacks `key.`, `value.` or `header.`, as its name and the rest. */
const comparisonPattern = /^(?:\$?\.)?([\p{L}_][\p{L}\d_.-]*)((?:!=|[:=<>]).+)$/u

export function noEvidence(): FilterEvidence {
  return {
    hasRecords: false,
    hasMatch: false,
    resolved: new Set(),
    paths: new Set(),
    sampledCount: 0,
  }
}

/** Records whether a record has the fields that the terms name. A field is looked for only until it is first seen. */
export function observe(
  evidence: FilterEvidence,
  terms: readonly HintedTerm[],
  record: Readonly<Record<'key' | 'value', SearchedField>> & {
    readonly hasHeader: (name: string) => boolean
  },
): void {
  evidence.hasRecords = true
  for (const { source, field, path } of terms) {
    const name =
      field === 'any' && !evidence.resolved.has(source)
        ? comparisonPattern.exec(source)?.[1]
        : undefined
    if (name !== undefined && record.hasHeader(name)) evidence.resolved.add(source)
    if ((field !== 'key' && field !== 'value') || path === '' || evidence.resolved.has(source))
      continue
    const json = record[field].json()
    if (json === undefined) continue
    if (record[field].valuesAt(path).some((each) => typeof each !== 'object' || each === null))
      evidence.resolved.add(source)
    else if (evidence.sampledCount++ < sampledCountMax * terms.length)
      addPaths(evidence.paths, json, field)
  }
}

function addPaths(paths: Set<string>, json: unknown, path: string): void {
  if (paths.size >= pathCountMax || path.length > pathLengthMax) return
  const item: unknown = Array.isArray(json) ? json[0] : json
  if (typeof item === 'object' && item !== null)
    for (const [key, value] of Object.entries(item)) addPaths(paths, value, `${path}.${key}`)
  else if (path.includes('.')) paths.add(path)
}

/** Empty if a record matched, or if none was searched. */
export function hintsOf(
  terms: readonly HintedTerm[],
  evidence: FilterEvidence,
): readonly FilterHint[] {
  if (evidence.hasMatch || !evidence.hasRecords) return []
  return terms.flatMap((term) => {
    const message = syntaxHint(term, evidence) ?? pathHint(term, evidence)
    return message === undefined ? [] : { term: term.source, message }
  })
}

function pathHint(
  { source, field, path }: HintedTerm,
  { resolved, paths }: FilterEvidence,
): string | undefined {
  if ((field !== 'key' && field !== 'value') || path === '' || resolved.has(source))
    return undefined
  const name = `${field}.${path}`
  const known = [...paths].filter((each) => each.startsWith(`${field}.`))
  const inner = known.find((each) => each.startsWith(`${name}.`))
  if (inner !== undefined) return `${name} is an object. Name one of its fields, such as ${inner}.`
  if (known.length === 0)
    return `The searched ${field}s have no fields: they are not JSON objects, and no registered schema decodes them to one. To search their text, write ${field}:WORD.`
  const near =
    known.find((each) => each.endsWith(`.${path}`)) ??
    nearestWord(
      path,
      known.map((each) => each.slice(field.length + 1)),
    )?.replace(/^/, `${field}.`)
  const advice =
    near === undefined
      ? `Their fields include ${known.slice(0, listedCountMax).join(', ')}.`
      : `Did you mean ${near}?`
  return `No searched record has the field ${name}. ${advice}`
}

function syntaxHint(
  { source, field }: HintedTerm,
  { resolved }: FilterEvidence,
): string | undefined {
  if (source.endsWith('"')) return undefined
  const text = `${source} was searched as text.`
  if (/(^-?|[:=<>])'/.test(source)) return `${text} Quote with double quotes: "green tea".`
  if (source.includes('*'))
    return `${text} There are no wildcards: a word, or a field followed by a colon, matches any part of the text.`
  if (field !== 'any') return undefined
  if (/^(and|or|not|&&|\|\|)$/i.test(source))
    return `${text} A record must match every term, and a leading - negates a term.`
  const [, name, rest = ''] = comparisonPattern.exec(source) ?? []
  if (name === undefined || rest.startsWith('://')) return undefined
  if (resolved.has(source)) return `${text} To compare a header, write header.${name}${rest}.`
  if (/^(partition|offset|timestamp)$/.test(name))
    return `${text} Select a partition, an offset or a time with the controls of the search, or write value.${name}${rest} for a field.`
  const meant = name.startsWith('headers.') ? name.replace('headers', 'header') : `value.${name}`
  return `${text} To compare a field, write ${meant}${rest}.`
}
