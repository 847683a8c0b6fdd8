/** The options of the formats `csv` and `jsonl`, in which a line is a row of named fields. */
import { repeated } from '../../../../base/repeated.ts'
import { CommandError } from '../../../operations/failure.ts'
import { unescaped } from '../../shell.ts'

export const formulaModes = ['escaped', 'exact'] as const
export type FormulaMode = (typeof formulaModes)[number]

export interface CsvOptions {
  readonly formulas?: FormulaMode
  readonly delimiter?: string
  readonly columns?: string
}

export interface RowInputOptions extends CsvOptions {
  readonly format: string
  readonly keyField?: readonly string[]
  readonly timestampField?: string
  readonly timestampUnit?: 's' | 'ms' | 'us' | 'ns'
  readonly type?: readonly string[]
  readonly decimalSeparator?: '.' | ','
  readonly skipLines?: string
  readonly nullMarker?: string
  readonly keepCr?: boolean
  readonly relaxQuotes?: boolean
  readonly trim?: boolean
  readonly emptyRows?: 'keep' | 'skip'
  readonly schemas?: boolean
  readonly logicalTypes?: boolean
}

export const rowFormats = ['csv', 'jsonl']

/** Throws if an option is given with a format that would ignore it. Each entry is its flag, its value and its formats. */
export function checkFormatOptions(
  format: string,
  options: readonly (readonly [string, unknown, readonly string[]])[],
): void {
  for (const [flag, value, formats] of options)
    if (value !== undefined && !formats.includes(format))
      throw new CommandError(
        'USAGE',
        `${flag} applies only to --format ${formats.join(' or ')}, not to ${format}.`,
      )
}

export function delimiterOf({ delimiter }: CsvOptions): string | undefined {
  if (delimiter === undefined) return undefined
  if (/^[\t ,;:|^~]$/.test(unescaped(delimiter))) return unescaped(delimiter)
  throw new CommandError(
    'USAGE',
    `--delimiter takes a space, \\t or one of , ; : | ^ ~ but not '${delimiter}'.`,
  )
}

export function columnsOf({ columns }: CsvOptions): readonly string[] | undefined {
  const names = columns?.split(',').map((name) => name.trim())
  if (names === undefined || (!names.includes('') && repeated(names).length === 0)) return names
  throw new CommandError(
    'USAGE',
    `--columns takes distinct names with commas between them, not '${columns}'.`,
  )
}
