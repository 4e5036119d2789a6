"""Random scenes with stepped keys: is every frame that is taken as held really the same?"""
