/**
 * Formats records for `sluice consume`: as the bare value, as JSON or CSV, or with a template. Record bytes are printed
 * unchanged.
 */
import { formatTimestamp } from '../../../base/timestamp.ts'
import { utf8 } from '../../../base/bytes.ts'
import { CommandError } from '../../operations/failure.ts'
import { jsonOf, type PrintableRecord } from '../../operations/json-record.ts'
import { unescaped } from '../shell.ts'
import { checkFormatOptions, type CsvOptions, rowFormats } from './rows/row-options.ts'
import { csvPrinter, type OutputPrinter, printJsonLine } from './rows/row-output.ts'
import { SchemaLines, type SchemaLinesDeps } from './schema-lines.ts'
import { recordSchemas } from '../../../features/admin.ts'

/** Formats one record, without a line ending. */
type RecordPrinter = (record: PrintableRecord) => Uint8Array

const empty = new Uint8Array(0)

const formatsWithSchemas = ['json', ...rowFormats]

/** The printer of `sluice consume`. Throws for an option that the format would ignore. */
export function outputPrinter(format: string, options: CsvOptions): OutputPrinter {
  checkFormatOptions(format, [
    ['--columns', options.columns, ['csv']],
    ['--delimiter', options.delimiter, ['csv']],
    ['--formulas', options.formulas, ['csv']],
  ])
  if (format === 'jsonl') return printJsonLine
  if (format === 'csv') return csvPrinter(options)
  const print = recordPrinter(format)
  return (record, schemas) => schemas?.print(record) ?? print(record)
}

/** The printer for a format: `value`, `json`, or a template with fields such as `{key}`. */
export function recordPrinter(format: string): RecordPrinter {
  if (format === 'value') return ({ value }) => value ?? empty
  if (format === 'json') return (record) => utf8(JSON.stringify(jsonOf(record)))
  return templatePrinter(format)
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
  topic: ({ topic }) => utf8(topic),
  partition: ({ partition }) => utf8(String(partition)),
  offset: ({ offset }) => utf8(String(offset)),
  timestamp: ({ timestampMs }) => utf8(formatTimestamp(timestampMs)),
  timestampMs: ({ timestampMs }) => utf8(String(timestampMs)),
  key: ({ key }) => key ?? empty,
  value: ({ value }) => value ?? empty,
  headers: ({ headers }) =>
    Buffer.concat(
      headers.flatMap(({ name, value }, index) => [
        utf8(`${index === 0 ? '' : ','}${name}=`),
        value ?? empty,
      ]),
    ),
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
    .map((part, index): RecordPrinter => {
      const bytes = utf8(part)
      return (index % 2 === 1 ? fields[part] : undefined) ?? (() => bytes)
    })
  return (record) => Buffer.concat(printers.map((print) => print(record)))
}
