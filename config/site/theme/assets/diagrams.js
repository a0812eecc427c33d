// Draws the Mermaid diagrams. manual.css inverts them in dark mode.
mermaid.initialize({ startOnLoad: false, theme: "neutral" });
mermaid.run({ querySelector: ".diagram" });
