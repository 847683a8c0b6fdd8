/** The options of `sluice produce` that say how its input becomes records. */
import { type Command, Option } from 'commander'
import { collect } from '../shell.ts'

export function withInputOptions(command: Command): Command {
  return command
    .option(
      '--format <lines|csv|jsonl|json|file>',
      'input format: one value per line, CSV with a header, one JSON object per line, the JSON that consume prints, or one record per file',
      'lines',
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
    .option(
      '--no-schemas',
      'write CSV or JSON Lines as plain JSON, although the topic has a registered schema',
    )
}
