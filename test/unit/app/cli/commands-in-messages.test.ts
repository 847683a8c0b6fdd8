/**
 * Checks that every `sluice` command in a message can be copied and run: it extends to the end of its line, has no
 * trailing punctuation, and parses. Messages are extracted from the sources, with 1 in place of each interpolated
 * value. The commands and settings in the docs are checked too.
 */
import { globSync, readFileSync } from 'node:fs'
import { Command } from 'commander'
import ts from 'typescript-6'
import { expect, test } from 'vitest'
import { parseSettings } from '../../../../src/config/parse.ts'
import { commands } from '../../../../src/app/cli/command-table.ts'

const program = new Command('sluice')
for (const { load } of Object.values(commands)) (await load()).addCommand(program)
const names = Object.keys(commands).join('|')

/** Returns the text of a string literal, a template or a concatenation of them, and undefined for other expressions. */
function textOf(node: ts.Expression): string | undefined {
  if (ts.isStringLiteralLike(node)) return node.text
  if (ts.isTemplateExpression(node))
    return node.head.text + node.templateSpans.map(({ literal }) => `1${literal.text}`).join('')
  if (!ts.isBinaryExpression(node) || node.operatorToken.kind !== ts.SyntaxKind.PlusToken) return
  const [remaining, right] = [textOf(node.left), textOf(node.right)]
  return remaining === undefined && right === undefined
    ? undefined
    : (remaining ?? '1') + (right ?? '1')
}

/**
 * Returns the strings of a source file, except command names and help texts, where commands are mixed with other text.
 */
function messagesIn(path: string): readonly string[] {
  const code = readFileSync(path, 'utf8')
  if (!code.includes('sluice')) return []
  const found: string[] = []
  const visit = (node: ts.Node): void => {
    if (ts.isPropertyAssignment(node) && node.name.getText(source) === 'what') return
    const text = ts.isExpression(node) ? textOf(node) : undefined
    if (text === undefined) ts.forEachChild(node, visit)
    else if (!/\nExamples?:|\nTo replace/.test(text)) found.push(text)
  }
  const source = ts.createSourceFile(path, code, ts.ScriptTarget.Latest, true)
  visit(source)
  return found
}

/** Returns why the command line is invalid, or undefined if it is valid. */
function usageError(words: readonly string[]): string | undefined {
  let command = program
  const remaining = [...words]
  for (;;) {
    const next = command.commands.find((one) => one.name() === remaining[0])
    if (next === undefined) break
    command = next
    remaining.shift()
  }
  const values: string[] = []
  for (let word = remaining.shift(); word !== undefined; word = remaining.shift()) {
    if (word === '--help') return undefined
    const option = command.options.find(({ long, short }) => [long, short].includes(word))
    if (word.startsWith('-') && word !== '-' && option === undefined)
      return `${word} is not an option`
    if (option === undefined) values.push(word)
    else if (option.required) remaining.shift()
  }
  const { registeredArguments: known } = command
  const isVariadic = known.some(({ variadic }) => variadic)
  if (values.length < known.filter(({ required }) => required).length) return 'too few arguments'
  if (values.length > known.length && !isVariadic) return 'trailing text'
  const needsMore = command.commands.length > 0 && command.name() !== 'doctor' // also runs without a subcommand
  return needsMore ? 'missing subcommand' : undefined
}

/** Returns the invalid commands in a text, each with the reason. */
function usageErrorsIn(text: string): readonly string[] {
  const found = text.matchAll(new RegExp(`\\bsluice ((?:${names})\\b.*)`, 'g'))
  return [...found].flatMap(([, words = '']) => {
    const problem = /[.,:;)]$/.test(words) ? 'trailing punctuation' : usageError(words.split(' '))
    return problem === undefined ? [] : [`${words}: ${problem}`]
  })
}

test('every command in a message extends to the end of its line and is valid', () => {
  const exclude = ['src/**/*settings.ts', 'src/protocol/grpc/protos.ts']
  const problems = globSync('src/**/*.ts', { exclude }).flatMap((path) =>
    messagesIn(path).flatMap((text) => usageErrorsIn(text).map((what) => `${path}: ${what}`)),
  )
  expect(problems).toEqual([])
})

const pages = globSync(['*.md', '{cluster,docs,proto,src,test}/**/*.md'])

/** Returns the lines of each code block in the given language. Lines that end with a backslash are joined. */
function linesIn(page: string, language: string): readonly (readonly string[])[] {
  const blocks = readFileSync(page, 'utf8').matchAll(
    new RegExp(`^ *\`\`\`${language}\\n([^]*?)^ *\`\`\`$`, 'gm'),
  )
  return [...blocks].map(([, text = '']) => text.replaceAll(/\\\n/g, '').trim().split('\n'))
}

/** Global options of `sluice`, which may appear before or after any command. */
const globalOptions =
  /\s--(json|quiet|tls|(bootstrap|timeout|user|tls-\w+|password-file|token-file) \S+)(?=\s|$)/g

test('every command in a shell block of the docs is valid', () => {
  const calls = pages.flatMap((page) =>
    linesIn(page, 'sh')
      .flat()
      .flatMap((line) => {
        const plain = line.replaceAll(/'[^']*'|"[^"]*"/g, 'text').replace(/(^|\s)#.*/, '')
        const found = plain
          .replaceAll(globalOptions, '')
          .replace('docker exec sluice ', '') // the name of a container
          .matchAll(/(?:^|[\s/(])sluice +([a-z][^|&;<>)]*)/g)
        return [...found].map(([, words = '']) => ({ page, words: words.trim().split(/ +/) }))
      })
      .filter(({ words: [name = ''] }) => name !== 'completion' && name !== 'sluice'),
  )
  const problems = calls.flatMap(({ page, words }) => {
    const problem = usageError(words)
    return problem === undefined ? [] : [`${page}: ${words.join(' ')}: ${problem}`]
  })
  expect(problems).toEqual([])
  expect(calls.length).toBeGreaterThan(30)
})

test('every setting in a properties block of the docs is known and takes effect', () => {
  const blocks = pages.flatMap((page) =>
    linesIn(page, 'properties').map((lines) => ({ page, lines })),
  )
  const problems = blocks.flatMap(({ page, lines }) => {
    const pairs = lines.map((line) => /^\s*([^#=]+)=(.*)$/.exec(line)?.slice(1) ?? [])
    const values = Object.fromEntries(pairs.filter(({ length }) => length > 0)) as Record<
      string,
      string
    >
    const parsed = parseSettings([{ source: 'file', where: page, values }])
    return parsed.ok ? parsed.warnings : [parsed.message]
  })
  expect(problems).toEqual([])
  expect(blocks.length).toBeGreaterThan(4)
})
