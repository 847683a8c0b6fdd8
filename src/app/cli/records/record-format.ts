/**
 * Formats records for `sluice consume`: as the bare value, as JSON or CSV, or with a template. Record bytes are printed
 * unchanged.
 */
import { formatTimestamp } from '../../../base/timestamp.ts'
import { CommandError } from '../../operations/failure.ts'
import { type PrintableRecord, writeRecordMembers } from '../../operations/json-record.ts'
import { type OutputBuffer } from '../../operations/output-buffer.ts'
import { unescaped } from '../shell.ts'
import { checkFormatOptions, type CsvOptions, rowFormats } from './rows/row-options.ts'
import { csvPrinter, jsonLinePrinter, type RecordPrinter } from './rows/row-output.ts'
import { SchemaLines, type SchemaLinesDeps } from './schema-lines.ts'
import { recordSchemas } from '../../../features/admin.ts'

const formatsWithSchemas = ['json', ...rowFormats]

/** The printer of a format, or of a template with fields such as `{key}`. Throws for an option that the format would ignore. */
export function outputPrinter(format: string, options: CsvOptions = {}): RecordPrinter {
  checkFormatOptions(format, [
    ['--columns', options.columns, ['csv']],
    ['--delimiter', options.delimiter, ['csv']],
    ['--formulas', options.formulas, ['csv']],
  ])
  if (format === 'value') return printValue
  if (format === 'json') return printRecordJson
  if (format === 'jsonl') return jsonLinePrinter()
  return format === 'csv' ? csvPrinter(options) : templatePrinter(format)
}

function printValue({ value }: PrintableRecord, output: OutputBuffer): void {
  if (value !== undefined) output.bytes(value)
}

function printRecordJson(
  record: PrintableRecord,
  output: OutputBuffer,
  schemas?: SchemaLines,
): void {
  writeRecordMembers(output, record, schemas?.membersOf(record))
  output.text('}')
}

/** Rejects `--logical-types` where no record is converted with its schema. */
export function checkLogicalTypes(
  format: string,
  { logicalTypes, schemas }: { readonly logicalTypes?: boolean; readonly schemas?: boolean },
): void {
  if (logicalTypes !== true) return
  if (!formatsWithSchemas.includes(format))
    throw new CommandError('USAGE', '--logical-types needs --format json, jsonl or csv.')
  if (schemas === false)
    throw new CommandError('USAGE', '--logical-types cannot be combined with --no-schemas.')
}

/** Lazily loads the codec for records with registered schemas. Undefined for a format that prints bytes. */
export async function schemaLines(
  format: string,
  deps: SchemaLinesDeps,
): Promise<SchemaLines | undefined> {
  if (recordSchemas === undefined || !formatsWithSchemas.includes(format)) return undefined
  const logicalTypes = format === 'csv' || deps.logicalTypes
  return new SchemaLines(deps, await recordSchemas.converterOf(deps.client, { logicalTypes }))
}

const fields: Readonly<Record<string, RecordPrinter>> = {
  topic: ({ topic }, output) => {
    output.text(topic)
  },
  partition: ({ partition }, output) => {
    output.integer(partition)
  },
  offset: ({ offset }, output) => {
    output.integer(offset)
  },
  timestamp: ({ timestampMs }, output) => {
    output.text(formatTimestamp(timestampMs))
  },
  timestampMs: ({ timestampMs }, output) => {
    output.integer(timestampMs)
  },
  key: ({ key }, output) => {
    if (key !== undefined) output.bytes(key)
  },
  value: printValue,
  headers: ({ headers }, output) => {
    for (const [index, { name, value }] of headers.entries()) {
      output.text(`${index === 0 ? '' : ','}${name}=`)
      if (value !== undefined) output.bytes(value)
    }
  },
}

function templatePrinter(template: string): RecordPrinter {
  const unknownField = [...template.matchAll(/\{(\w*)\}/g)].find(
    ([, name = '']) => !Object.hasOwn(fields, name),
  )
  if (unknownField !== undefined || !template.includes('{'))
    throw new CommandError(
      'USAGE',
      `--format takes value, json, jsonl, csv or a template with ${Object.keys(fields)
        .map((name) => `{${name}}`)
        .join(' ')}, not '${template}'.`,
    )
  // Even parts are literal text, and odd parts are field names.
  const printers = unescaped(template)
    .split(/\{(\w+)\}/)
    .flatMap((part, index): RecordPrinter | [] => {
      if (part === '') return []
      const field = index % 2 === 1 ? fields[part] : undefined
      return (
        field ??
        ((_, output) => {
          output.text(part)
        })
      )
    })
  return (record, output) => {
    for (const print of printers) print(record, output)
  }
}
