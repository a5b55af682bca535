// make lint-scripts installs the tools under bin/ and sets NODE_PATH. tsc reports undefined names.
module.exports = [
	require("@eslint/js").configs.recommended,
	...require("typescript-eslint").configs.recommended.map((config) => ({...config, files: ["**/*.{ts,mts}"]})),
	{rules: {"no-undef": "off"}},
];
