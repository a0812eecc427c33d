import js from '@eslint/js'
import globals from 'globals'
import typescript from 'typescript-eslint'

export default [
  { ignores: ['**/dist/', '**/generated/'] },
  js.configs.recommended,
  { languageOptions: { globals: globals.node } },
  ...typescript.configs.recommendedTypeChecked.map((config) => ({
    ...config,
    files: ['**/*.ts', '**/*.mts'],
  })),
  { files: ['**/*.ts', '**/*.mts'], languageOptions: { parserOptions: { projectService: true } } },
  {
    files: ['src/worker/*.ts', 'src/workflow/*.ts'],
    rules: {
      'no-restricted-syntax': [
        'error',
        {
          selector: 'AssignmentExpression[left.type="MemberExpression"] > :function',
          message:
            'V8 allocates this function as an old object, which keeps its step alive until a full collection. Assign it to a constant first.',
        },
      ],
    },
  },
]
