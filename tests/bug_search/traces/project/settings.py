"""The settings of Django."""

import json
import os

DATABASES = {"default": json.loads(os.environ["DJANGO_DATABASE"])}
INSTALLED_APPS = ["django.contrib.sessions"]
USE_TZ = True
