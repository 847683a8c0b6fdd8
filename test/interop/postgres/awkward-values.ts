/** Values of each kind of type that a conversion could change, as SQL for a table `t` with a scalar and an array of each. */

export const samples: Readonly<Record<string, readonly string[]>> = {
  boolean: ['t', 'f'],
  smallint: ['-32768'],
  bigint: ['9223372036854775807', '-9007199254740993'],
  numeric: ['123456789012345678901234567890.000000000000000000010', 'NaN', '-Infinity'],
  'numeric(12,2)': ['1.50'],
  real: ['0.1', '-0', '3.4028235e38', 'NaN'],
  'double precision': ['0.30000000000000004', '5e-324', '-Infinity'],
  money: ['-1234.56'],
  text: ['', 'NULL', '\\N', '\uFEFF a"b\\c\t\n\r\b\f\v\u0001{,}😀 ', "'); DROP TABLE t; --"],
  'char(4)': ['a'],
  'bit(3)': ['101'],
  bytea: ['\\x', '\\x00ff5c22'],
  uuid: ['a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'],
  date: ['2024-02-03', '0044-03-15 BC', 'infinity'],
  timestamp: ['2024-02-03 04:05:06.000001', '0044-03-15 12:00 BC', '-infinity', '12345-01-01'],
  timestamptz: ['2024-02-03 04:05:06.999999+05:30', '0044-03-15 12:00Z BC', 'infinity'],
  time: ['24:00', '00:00:00.000001'],
  timetz: ['01:02:03-07:30'],
  interval: ['-1 year +2 days -00:00:00.000001'],
  jsonb: [
    'null',
    '"12"',
    '{"n": 9007199254740993.10, "a": [null, "\\"}"]}',
    '[[1], 2]',
    `${'['.repeat(300)}${']'.repeat(300)}`,
  ],
  json: ['{"b":  1,\n"b": 1e400}', 'null'],
  inet: ['::1/64'],
  box: ['(1,2),(3,4)'],
  tstzrange: ['[2024-01-01 00:00Z,)', 'empty'],
  mood: ['so so'],
  positive: ['7'],
  pair: ['(1,"a,b")'],
}

const rows = Array.from({ length: 6 }, (_, row) => {
  const cells = Object.entries(samples).map(([type, texts]) => {
    const value = `${texts[row] === undefined ? 'NULL' : `$v$${texts[row]}$v$`}::${type}`
    const arrays = [`ARRAY[ARRAY[${value}], ARRAY[${value}]]`, `array_fill(${value}, '{1}', '{0}')`]
    return `${value}, ${row === 5 ? "'{}'" : (arrays[row] ?? `ARRAY[${value}, NULL]`)}`
  })
  return `(${row}, ${cells.join()})`
})

export const sampleTypes =
  "CREATE TYPE mood AS ENUM ('so so'); CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE TYPE pair AS (n int, s text);"

export const awkwardTable = `${sampleTypes}
  CREATE TABLE t (id bigint PRIMARY KEY, ${Object.keys(samples)
    .map((type) => `"${type}" ${type}, "${type}""s" ${type}[]`)
    .join()});
  INSERT INTO t VALUES ${rows.join()};`
