/** The options of `sluice produce` that say how its input becomes records. */
import { type Command, Option } from 'commander'
import { collect } from '../shell.ts'
import { formulaModes } from './rows/row-options.ts'

export function withInputOptions(command: Command): Command {
  command
    .option(
      '--format <lines|csv|jsonl|json|file>',
      'input format: one value per line, CSV with a header, one JSON object per line, the JSON that consume prints, or one record per file',
      'lines',
    )
    .option(
      '--encoding <name>',
      'encoding of input without a byte-order mark, such as windows-1252 (default: utf-8)',
    )
    .option(
      '--logical-types',
      'with --format json or jsonl, read Avro decimals as numbers, and dates and times in ISO 8601',
    )
    .option(
      '--key-separator <text>',
      'split each line into key and value at this text, which each line needs; \\t is a tab',
    )
    .option('--null-marker <text>', 'treat this value as null (a tombstone), or this CSV cell')
    .option('--keep-cr', 'keep a carriage return at the end of a line, or inside a CSV cell')
    .option(
      '--key-field <name>',
      'take the key from this field of CSV or JSON Lines (repeatable)',
      collect,
    )
    .option(
      '--timestamp-field <name>',
      'take the timestamp from this field: ISO 8601 (default: UTC) or Unix time',
    )
    .addOption(
      new Option('--timestamp-unit <unit>', 'the unit of that Unix time (default: ms)').choices([
        's',
        'ms',
        'us',
        'ns',
      ]),
    )
    .option(
      '--no-schemas',
      'write CSV or JSON Lines as plain JSON, although the topic has a registered schema',
    )
  return withCsvOptions(command)
}

function withCsvOptions(command: Command): Command {
  return command
    .option(
      '--type <name=type>',
      'make a CSV column an integer, number, boolean or json instead of a string (repeatable)',
      collect,
    )
    .addOption(
      new Option(
        '--decimal-separator <character>',
        'the decimal separator of numbers in CSV',
      ).choices(['.', ',']),
    )
    .option(
      '--delimiter <character>',
      'CSV delimiter (default: a comma, semicolon, tab or bar is detected)',
    )
    .option('--columns <names>', 'column names of CSV without a header, such as id,item')
    .option(
      '--skip-lines <n>',
      'skip this many lines at the start of each CSV file, such as a title',
    )
    .addOption(
      new Option('--empty-rows <action>', 'what to do with CSV rows of empty cells').choices([
        'keep',
        'skip',
      ]),
    )
    .addOption(
      new Option(
        '--formulas <mode>',
        "remove the leading ' of a CSV cell such as '=1 (escaped), or keep it (exact)",
      ).choices(formulaModes),
    )
    .option('--trim', 'remove the white space around CSV cells')
    .option('--no-trim', 'keep it, although the header has spaces after its delimiters')
    .option(
      '--relax-quotes',
      'read a quote that does not enclose a CSV cell as text, as in 5" disk',
    )
}
