/** Writes a generated file, formatted with the project's formatter settings. */
import { readFileSync, writeFileSync } from 'node:fs'
import { format, type FormatConfig } from 'oxfmt'

const formatterConfig = new URL('../.oxfmtrc.json', import.meta.url)

/** Throws if `text` has a syntax error. */
export async function writeFormatted(path: string, text: string): Promise<void> {
  const { code, errors } = await format(
    path,
    text,
    JSON.parse(readFileSync(formatterConfig, 'utf8')) as FormatConfig,
  )
  if (errors.length > 0) throw new Error(`${path}: ${errors[0]?.message ?? ''}`)
  writeFileSync(path, code)
}
