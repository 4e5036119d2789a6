"""The check of shortcuts: holds, kept frames, frames from raw passes, and kept scenes.

A frame that has taken a shortcut, or could, is rendered without it, in full or as a miniature.
`checker` compares both and tells the node. After a difference, the job takes no more shortcuts.
"""
