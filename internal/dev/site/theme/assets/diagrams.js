// The theme colors arrowheads by an ID that Mermaid has changed, so in dark mode they would be invisible. No style
// sheet can correct that, because a diagram is in a closed shadow root.
/* global mermaid */
{
	const color = "var(--md-mermaid-edge-color) !important";
	const initialize = mermaid.initialize;
	/** @param {{themeCSS: string}} config */
	mermaid.initialize = (config) =>
		initialize({ ...config, themeCSS: `${config.themeCSS} marker path { fill: ${color}; stroke: ${color}; }` });
}
