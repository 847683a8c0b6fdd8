/** The project's custom lint rules, as an oxlint plugin. `oxlint.json` configures them. */

/** `sluice/restricted-syntax`: reports each node that matches a configured selector, with that selector's message. */
const restrictedSyntax = {
  meta: { schema: false },
  create: (context) =>
    Object.fromEntries(
      context.options.map(({ selector, message }) => [
        selector,
        (node) => {
          context.report({ node, message })
        },
      ]),
    ),
}

/**
 * `sluice/no-spread-literal`: rejects `{ ...{ a, b }, c }`. The compiler detects a misspelled field only if it is
 * written directly in the outer literal.
 */
const noSpreadLiteral = {
  meta: { schema: false, fixable: 'code' },
  create: (context) => ({
    'ObjectExpression > SpreadElement': (node) => {
      const { type, expression } = node.argument
      const literal = type === 'TSAsExpression' ? expression : node.argument
      if (literal.type !== 'ObjectExpression') return
      const message = 'Write the fields without `...{ }` around them.'
      const text = context.sourceCode.getText(literal).slice(1, -1)
      const isFixable =
        literal === node.argument && literal.properties.length > 0 && !/\/[/*]/.test(text)
      const fix = (fixer) => fixer.replaceText(node, text.replace(/,?\s*$/, '').trimStart())
      context.report({ node, message, ...(isFixable && { fix }) })
    },
  }),
}

export default {
  meta: { name: 'sluice' },
  rules: { 'restricted-syntax': restrictedSyntax, 'no-spread-literal': noSpreadLiteral },
}
